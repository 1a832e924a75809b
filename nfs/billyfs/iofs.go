package billyfs

import (
	"errors"
	"io/fs"

	"github.com/go-git/go-billy/v5"
)

// Standard returns the files as an fs.StatFS, fs.SubFS and fs.ReadLinkFS. billy's adapter knows no links, and
// its files cannot seek, which http.FileServerFS needs.
func (f *FS) Standard() fs.FS {
	reader := *f
	reader.onlyReads = true
	reader.call = reader.invokeUnfenced
	return standard{&reader}
}

// WithoutSnapshots returns the files with the directory of snapshots missing, also in a Chroot or Sub.
func (f *FS) WithoutSnapshots() *FS {
	live := *f
	live.hidesSnapshots = true
	return &live
}

type standard struct{ fs *FS }

func (s standard) Open(name string) (fs.File, error) {
	f, err := ifValid("open", name, s.fs.Open)
	if err != nil {
		return nil, err
	}
	return f.(*file), nil
}

func (s standard) Stat(name string) (fs.FileInfo, error) { return ifValid("stat", name, s.fs.Stat) }

func (s standard) Lstat(name string) (fs.FileInfo, error) { return ifValid("lstat", name, s.fs.Lstat) }

func (s standard) ReadLink(name string) (string, error) {
	return ifValid("readlink", name, s.fs.Readlink)
}

// Sub reads the same files as its parent, but a link that leads out of the directory is an error.
func (s standard) Sub(dir string) (fs.FS, error) {
	return ifValid("sub", dir, func(string) (fs.FS, error) {
		sub := s.fs.below(dir)
		sub.isSub = true
		return standard{sub}, nil
	})
}

func ifValid[T any](op, name string, call func(string) (T, error)) (none T, err error) {
	if !fs.ValidPath(name) {
		return none, pathError(op, name, errInvalid)
	}
	result, err := call(name)
	if errors.Is(err, billy.ErrCrossedBoundary) {
		return none, &fs.PathError{Op: op, Path: name, Err: err} // as io/fs demands
	}
	return result, err
}
