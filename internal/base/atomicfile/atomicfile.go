// Package atomicfile writes small files atomically: a crash leaves the old file or the new one.
package atomicfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// Replace writes data to path with exactly the permission bits perm: to a temporary file in the same directory, synced,
// renamed over path, and the directory synced.
func Replace(path string, data []byte, perm fs.FileMode) error {
	tmp, err := writeTemp(path, data, perm)
	if err != nil {
		return err
	}
	if err := os.Rename(tmp, path); err != nil {
		return errors.Join(fmt.Errorf("replacing %s: %w", path, err), os.Remove(tmp))
	}
	return SyncDir(filepath.Dir(path))
}

// Create is Replace for a file that must not exist: if it does, the error is fs.ErrExist and the file is untouched. It
// creates the name with a hard link, which, unlike rename, fails if the name exists.
func Create(path string, data []byte, perm fs.FileMode) error {
	tmp, err := writeTemp(path, data, perm)
	if err != nil {
		return err
	}
	if err := os.Link(tmp, path); err != nil {
		return errors.Join(fmt.Errorf("creating %s: %w", path, err), os.Remove(tmp))
	}
	if err := os.Remove(tmp); err != nil {
		return fmt.Errorf("creating %s: removing its temporary name: %w", path, err)
	}
	return SyncDir(filepath.Dir(path))
}

// writeTemp writes and syncs data to a new file beside path. os.CreateTemp opens it with mode 0600, so that other users
// can never read a secret; perm is set afterwards.
func writeTemp(path string, data []byte, perm fs.FileMode) (name string, err error) {
	f, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+".tmp-*")
	if err != nil {
		return "", fmt.Errorf("writing %s: %w", path, err)
	}
	defer func() {
		if err != nil {
			err = errors.Join(fmt.Errorf("writing %s: %w", path, err), f.Close(), os.Remove(f.Name()))
		}
	}()
	if _, err := f.Write(data); err != nil {
		return "", err
	}
	if err := f.Chmod(perm); err != nil {
		return "", err
	}
	GiveToOwner(f.Fd(), filepath.Dir(path))
	if err := f.Sync(); err != nil {
		return "", err
	}
	return f.Name(), f.Close()
}

// SyncDir makes a directory's names durable.
func SyncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return fmt.Errorf("syncing directory %s: %w", dir, err)
	}
	if err := d.Sync(); err != nil {
		return errors.Join(fmt.Errorf("syncing directory %s: %w", dir, err), d.Close())
	}
	return d.Close()
}
