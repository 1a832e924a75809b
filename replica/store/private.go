package store

import (
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sys/unix"

	"bfsd/internal/base/atomicfile"
)

// private is a file system whose new files and directories only the owner can access. Pebble creates world-readable
// ones, and its tables hold the contents of users' files. If root makes them, they belong to the owner of the directory.
type private struct{ vfs.FS }

func (p private) MkdirAll(dir string, _ os.FileMode) error {
	_, before := p.Stat(dir)
	if err := p.FS.MkdirAll(dir, 0o700); err != nil || before == nil {
		return err
	}
	d, err := p.OpenDir(dir)
	if err != nil {
		return err
	}
	if d.Fd() != vfs.InvalidFd {
		atomicfile.GiveToOwner(d.Fd(), p.PathDir(dir))
	}
	return d.Close()
}

func (p private) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := p.FS.Create(name, c)
	return p.restricted(f, err, name)
}

func (p private) OpenReadWrite(name string, c vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := p.FS.OpenReadWrite(name, c, opts...)
	return p.restricted(f, err, name)
}

func (p private) restricted(f vfs.File, err error, name string) (vfs.File, error) {
	if err != nil || f.Fd() == vfs.InvalidFd { // in-memory file of a test
		return f, err
	}
	if err := unix.Fchmod(int(f.Fd()), 0o600); err != nil {
		return nil, errors.Join(fmt.Errorf("restricting a store file to its owner: %w", err), f.Close())
	}
	atomicfile.GiveToOwner(f.Fd(), p.PathDir(name))
	return f, nil
}

// Lock makes the lock file first if there is none. Pebble opens it again at each start, which its owner alone may do.
func (p private) Lock(name string) (io.Closer, error) {
	if _, err := p.Stat(name); errors.Is(err, os.ErrNotExist) {
		f, err := p.OpenReadWrite(name, vfs.WriteCategoryUnspecified)
		if err == nil {
			err = f.Close()
		}
		if err != nil {
			return nil, err
		}
	}
	return p.FS.Lock(name)
}

// Unwrap implements vfs.FS.
func (p private) Unwrap() vfs.FS { return p.FS }
