package store

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sys/unix"
)

// untouched is a read-only file system: inspecting a stopped replica's store, perhaps as root, must not change it,
// whatever the directory holds. Pebble changes nothing in a read-only database, but would recreate its lock file, even
// through a symbolic link.
type untouched struct{ vfs.FS }

func refuseChange(name string) error {
	return fmt.Errorf("changing %s: the store is open read-only: %w", name, fs.ErrPermission)
}

// Open opens only regular files: a named pipe in place of one would block forever.
func (u untouched) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	if info, err := u.Stat(name); err == nil && !info.Mode().IsRegular() {
		return nil, fmt.Errorf("opening %s: it is not a regular file: %w", name, fs.ErrInvalid)
	}
	return u.FS.Open(name, opts...)
}

func (untouched) Create(name string, _ vfs.DiskWriteCategory) (vfs.File, error) {
	return nil, refuseChange(name)
}

func (untouched) OpenReadWrite(name string, _ vfs.DiskWriteCategory, _ ...vfs.OpenOption) (vfs.File, error) {
	return nil, refuseChange(name)
}

func (untouched) ReuseForWrite(_, name string, _ vfs.DiskWriteCategory) (vfs.File, error) {
	return nil, refuseChange(name)
}

func (untouched) Link(_, name string) error                 { return refuseChange(name) }
func (untouched) Rename(_, name string) error               { return refuseChange(name) }
func (untouched) Remove(name string) error                  { return refuseChange(name) }
func (untouched) RemoveAll(name string) error               { return refuseChange(name) }
func (untouched) MkdirAll(name string, _ os.FileMode) error { return refuseChange(name) }

// Lock prevents a replica from starting on the store, and fails if one is running. Without a lock file none is running,
// because a starting replica creates it.
func (untouched) Lock(name string) (io.Closer, error) {
	f, err := os.OpenFile(name, os.O_RDONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ELOOP) {
		return io.NopCloser(nil), nil
	}
	if err != nil {
		return nil, err
	}
	shared := unix.Flock_t{Type: unix.F_RDLCK, Whence: io.SeekStart}
	if err := unix.FcntlFlock(f.Fd(), unix.F_SETLK, &shared); err != nil {
		if errors.Is(err, unix.EAGAIN) || errors.Is(err, unix.EACCES) { // POSIX allows either
			err = fmt.Errorf("a replica is using it: %w", err)
		}
		return nil, errors.Join(fmt.Errorf("locking %s: %w", name, err), f.Close())
	}
	return f, nil
}

// Unwrap implements vfs.FS.
func (u untouched) Unwrap() vfs.FS { return u.FS }
