package testbin

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
)

// Unoptimized is a flag for builds in a Workplace, which take longer than their programs then run.
// It halves the compiler's work on this module, and leaves the dependencies as they are.
const Unoptimized = "-gcflags=bfsd/...=-N -l -dwarf=false"

// Workplace returns an empty directory for a copy of the sources. The caller has it alone until
// it calls leave.
//
// Go's cache knows packages by their directory, so each name has one path for ever. -trimpath would
// hide the directory, too, but Go would then compile all dependencies a second time.
func Workplace(name string) (dir string, leave func(), err error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", nil, err
	}
	dir = filepath.Join(cache, "bfsd-tests", name, "work")
	lock, err := lockDir(filepath.Dir(dir))
	if err != nil {
		return "", nil, err
	}
	err = errors.Join(os.RemoveAll(dir), os.Mkdir(dir, 0o755))
	if err != nil {
		return "", nil, errors.Join(err, lock.Close())
	}
	return dir, func() {
		_ = os.RemoveAll(dir) // the next caller reports what stays
		lock.Close()
	}, nil
}

// lockDir makes a directory, and locks it until the result is closed.
func lockDir(dir string) (*os.File, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	lock, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	return lock, nil
}
