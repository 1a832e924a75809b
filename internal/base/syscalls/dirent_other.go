//go:build !linux

package syscalls

import "golang.org/x/sys/unix"

// AppendNames appends the names in a result of unix.ReadDirent, without . and .. On these systems
// the inode number 0 marks a removed entry.
func AppendNames(names []string, records []byte) ([]string, error) {
	_, _, names = unix.ParseDirent(records, -1, names)
	return names, nil
}
