package atomicfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// Root may run a command once in the directory of a user, who must be able to use the cluster there afterwards. So what root
// makes in a directory belongs to the directory's owner.

// GiveToOwner gives a new file to the owner of its directory, if root made it and has the right to give it away.
func GiveToOwner(file uintptr, dir string) {
	var owner unix.Stat_t
	if os.Geteuid() != 0 || unix.Stat(dir, &owner) != nil || owner.Uid == 0 {
		return
	}
	_ = unix.Fchown(int(file), int(owner.Uid), int(owner.Gid)) // else it stays root's, as any other file that root makes
}

// MkdirAll is os.MkdirAll, and gives a new directory to the owner of the one above.
func MkdirAll(dir string, perm fs.FileMode) error {
	_, before := os.Lstat(dir)
	if err := os.MkdirAll(dir, perm); err != nil || !errors.Is(before, fs.ErrNotExist) {
		return err
	}
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	GiveToOwner(d.Fd(), filepath.Dir(dir))
	return d.Close()
}
