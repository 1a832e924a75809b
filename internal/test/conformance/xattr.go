package conformance

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// xattrMax is Linux's limit for a value, and for the list of names.
const xattrMax = 64 << 10

// setXattr takes a path, a name, the size of the value, and "any", "create" or "replace".
func setXattr(_ *runner, arg []string) (string, error) {
	flags := map[string]int{"any": 0, "create": unix.XATTR_CREATE, "replace": unix.XATTR_REPLACE}
	return "", unix.Lsetxattr(arg[0], arg[1], pattern(integer(arg[2])), flagBits(flags, arg[3]))
}

// pattern returns bytes that depend on their number, and differ from page to page.
func pattern(size int64) []byte {
	data := make([]byte, size)
	for i := range size {
		data[i] = byte(1 + (size+i)%251)
	}
	return data
}

// getXattr takes a path, a name and the size of the buffer. With 0 it returns the size of the value.
func getXattr(_ *runner, arg []string) (string, error) {
	size := integer(arg[2])
	value := make([]byte, size)
	n, err := unix.Lgetxattr(arg[0], arg[1], value)
	if err != nil || size == 0 {
		return count(n, err)
	}
	return show(value[:n]), nil
}

func listXattrs(path string) (string, error) {
	names, err := xattrNames(path)
	return strings.Join(names, " "), err
}

// xattrNames returns the sorted names in the namespace "user". Others are up to the file system.
func xattrNames(path string) ([]string, error) {
	list := make([]byte, xattrMax)
	n, err := unix.Llistxattr(path, list)
	if err != nil {
		return nil, err
	}
	names := slices.Sorted(strings.SplitSeq(string(list[:n]), "\x00"))
	return slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, "user.") }), nil
}

// describeXattrs formats all names and values, each after a space.
func describeXattrs(path string) (string, error) {
	names, err := xattrNames(path)
	if errors.Is(err, unix.EOPNOTSUPP) {
		return "", nil
	}
	var text strings.Builder
	for _, name := range names {
		value := make([]byte, xattrMax)
		n, err := unix.Lgetxattr(path, name, value)
		if err != nil {
			return "", fmt.Errorf("%q: %w", name, err)
		}
		text.WriteString(" " + quote(name) + "=" + show(value[:n]))
	}
	return text.String(), err
}
