package conformance

import (
	"errors"
	"fmt"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

var fileTypes = map[uint32]string{
	unix.S_IFREG:  "file",
	unix.S_IFDIR:  "dir",
	unix.S_IFLNK:  "symlink",
	unix.S_IFIFO:  "fifo",
	unix.S_IFSOCK: "socket",
	unix.S_IFCHR:  "char",
	unix.S_IFBLK:  "block",
}

// describe formats the attributes that programs may rely on. The size of a directory is up to its file system.
func describe(st *unix.Stat_t) string {
	text := fmt.Sprintf("%s %04o nlink=%d uid=%d gid=%d", fileTypes[st.Mode&unix.S_IFMT], st.Mode&0o7777, st.Nlink, st.Uid, st.Gid)
	switch st.Mode & unix.S_IFMT {
	case unix.S_IFDIR:
	case unix.S_IFCHR, unix.S_IFBLK:
		text += fmt.Sprintf(" rdev=%d,%d", unix.Major(st.Rdev), unix.Minor(st.Rdev))
	default:
		text += fmt.Sprintf(" size=%d", st.Size)
	}
	return text
}

func stat(p string, flags int) (string, error) {
	var st unix.Stat_t
	err := unix.Fstatat(unix.AT_FDCWD, p, &st, flags)
	return describe(&st), err
}

func fstat(fd int, _ []string) (string, error) {
	var st unix.Stat_t
	err := unix.Fstat(fd, &st)
	return describe(&st), err
}

// setTimes formats a file's times. Recent ones are shown as "now", so that only times set by the script show their value.
func setTimes(p string) (string, error) {
	var st unix.Stat_t
	if err := unix.Fstatat(unix.AT_FDCWD, p, &st, unix.AT_SYMLINK_NOFOLLOW); err != nil {
		return "", err
	}
	now := time.Now().Unix()
	shown := func(t unix.Timespec) string {
		if age := now - t.Sec; age > -recentSeconds && age < recentSeconds {
			return "now"
		}
		return fmt.Sprintf("%d.%09d", t.Sec, t.Nsec)
	}
	return "atime=" + shown(st.Atim) + " mtime=" + shown(st.Mtim) + " ctime=" + shown(st.Ctim), nil
}

// recentSeconds is how far a "now" time may differ from the guest's clock, as the server has its own.
const recentSeconds = 3600

func list(p string) (string, error) {
	names, err := readNames(p)
	for i := range names {
		names[i] = quote(names[i])
	}
	return strings.Join(names, " "), err
}

// readNames returns a directory's names, sorted, without "." and "..".
func readNames(p string) ([]string, error) {
	fd, err := unix.Open(p, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	dir := os.NewFile(uintptr(fd), p)
	defer dir.Close()
	names, err := dir.Readdirnames(0)
	slices.Sort(names)
	return names, err
}

// tree describes everything under a directory, which must be small.
func tree(root string) ([]string, error) {
	t := walker{root: root, first: map[uint64]string{}}
	if err := t.walk("."); err != nil {
		return nil, fmt.Errorf("look at what is left in %s: %w", root, err)
	}
	return t.lines, nil
}

type walker struct {
	root  string
	first map[uint64]string // the first path of each inode with several links
	lines []string
}

func (t *walker) walk(at string) error {
	var st unix.Stat_t
	full := t.root + "/" + at
	if err := unix.Lstat(full, &st); err != nil {
		return fmt.Errorf("lstat %q: %w", at, err)
	}
	line := quote(at) + " " + describe(&st)
	switch st.Mode & unix.S_IFMT {
	case unix.S_IFREG:
		content, err := get(full)
		if err != nil {
			return fmt.Errorf("read %q: %w", at, err)
		}
		line += " " + content
	case unix.S_IFLNK:
		target, err := readLink(full)
		if err != nil {
			return fmt.Errorf("readlink %q: %w", at, err)
		}
		line += " -> " + target
	}
	if st.Mode&unix.S_IFMT != unix.S_IFDIR && st.Nlink > 1 {
		if first, ok := t.first[st.Ino]; ok {
			line += " same as " + quote(first)
		} else {
			t.first[st.Ino] = at
		}
	}
	xattrs, err := describeXattrs(full)
	if err != nil {
		return fmt.Errorf("extended attributes of %q: %w", at, err)
	}
	t.lines = append(t.lines, line+xattrs)
	if st.Mode&unix.S_IFMT != unix.S_IFDIR {
		return nil
	}
	names, err := readNames(full)
	if err != nil {
		return fmt.Errorf("list %q: %w", at, err)
	}
	var errs []error
	for _, name := range names {
		errs = append(errs, t.walk(path.Join(at, name)))
	}
	return errors.Join(errs...)
}

// lstatAll returns the attributes of those paths that exist.
func lstatAll(paths []string) map[string]*unix.Stat_t {
	found := map[string]*unix.Stat_t{}
	for _, p := range paths {
		var st unix.Stat_t
		if unix.Lstat(p, &st) == nil {
			found[p] = &st
		}
	}
	return found
}

// changed describes how a step changed a path: "m" and "c" for times, "n" for the link count, or
// that the path came, went or was replaced. Reading need not change the access time: POSIX allows
// relatime and noatime mounts, and bfsd never changes it for reads.
func changed(before, after *unix.Stat_t) string {
	switch {
	case before == nil && after == nil:
		return "none"
	case before == nil:
		return "came"
	case after == nil:
		return "went"
	case before.Ino != after.Ino:
		return "replaced"
	}
	text := ""
	if before.Mtim != after.Mtim {
		text += "m"
	}
	if before.Ctim != after.Ctim {
		text += "c"
	}
	if before.Nlink != after.Nlink {
		text += fmt.Sprint("n", after.Nlink)
	}
	return text
}
