package syscalls

import (
	"bytes"
	"encoding/binary"
	"errors"
	"unsafe"

	"golang.org/x/sys/unix"
)

var errBadDirent = errors.New("malformed directory entry")

// AppendNames appends the names in a result of getdents(2), without . and .. Unlike
// unix.ParseDirent it keeps those with the inode number 0, which FUSE and old XFS give to real files.
func AppendNames(names []string, records []byte) ([]string, error) {
	const lengthAt, nameAt = unsafe.Offsetof(unix.Dirent{}.Reclen), int(unsafe.Offsetof(unix.Dirent{}.Name))
	for len(records) > 0 {
		if len(records) <= nameAt {
			return names, errBadDirent
		}
		length := int(binary.NativeEndian.Uint16(records[lengthAt:]))
		if length <= nameAt || length > len(records) {
			return names, errBadDirent
		}
		name, _, _ := bytes.Cut(records[nameAt:length], []byte{0})
		if string(name) != "." && string(name) != ".." {
			names = append(names, string(name))
		}
		records = records[length:]
	}
	return names, nil
}
