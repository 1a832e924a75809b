package billyfs

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"math"
	"os"
	"path"
	"slices"
	"syscall"
	"time"

	"github.com/go-git/go-billy/v5"
	"github.com/go-git/go-billy/v5/util"

	"bfsd/fsstate/fsop"
)

// FS is a directory as one user sees it. It implements billy.Filesystem and billy.Change, and is
// safe for concurrent use. It has all of billy.DefaultCapabilities.
type FS struct {
	mount   *Mount
	request context.Context // billy's methods take none; calls use ctx()
	user    fsop.Cred
	umask   fs.FileMode
	call    Caller

	onlyReads bool // Standard has made it

	parent *FS    // nil, unless Chroot or Sub has made it
	dir    string // in parent
	isSub  bool   // links mean what they mean in parent; such an FS only reads

	hidesSnapshots bool // their directory looks missing
}

// As returns the files for a user. Calls end with ctx, unless they belong to an action that has
// begun to change files.
func (m *Mount) As(ctx context.Context, user fsop.Cred, umask fs.FileMode) *FS {
	user.GIDs, user.LookedUp = slices.Clone(user.GIDs), len(user.GIDs) > fsop.GroupsMax
	f := &FS{mount: m, request: ctx, user: user, umask: umask}
	f.call = f.invokeUnfenced
	return f
}

func (f *FS) invokeUnfenced(args fsop.Args) (fsop.Result, error) {
	if len(f.user.GIDs) > fsop.LookedUpMax {
		return nil, errInvalid
	}
	return f.invoke(nil, args)
}

// initial leaves the umask to the replicas, because a default access control list overrides it.
func (f *FS) initial(mode fs.FileMode) fsop.SetAttrs {
	return fsop.SetAttrs{Mode: posixMode(mode), Umask: uint32(f.umask.Perm())}
}

// Chroot implements billy.Chroot. The directory need not exist yet. billy's helper would hide
// billy.Change, and let some calls follow links out of the directory.
func (f *FS) Chroot(dir string) (billy.Filesystem, error) {
	if leavesRoot(dir) {
		return nil, pathError("chroot", dir, billy.ErrCrossedBoundary)
	}
	return f.below(dir), nil
}

func (f *FS) below(dir string) *FS {
	sub := *f
	sub.parent, sub.dir = f, dir
	return &sub
}

// Root implements billy.Chroot.
func (f *FS) Root() string {
	if f.parent == nil {
		return f.mount.path
	}
	return path.Join(f.parent.Root(), f.dir)
}

// Join implements billy.Basic.
func (*FS) Join(elem ...string) string { return path.Join(elem...) }

// Create implements billy.Basic.
func (f *FS) Create(name string) (billy.File, error) {
	return f.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o666)
}

// Open implements billy.Basic.
func (f *FS) Open(name string) (billy.File, error) { return f.OpenFile(name, os.O_RDONLY, 0) }

// TempFile implements billy.TempFile. The default directory is the root.
func (f *FS) TempFile(dir, prefix string) (billy.File, error) {
	return util.TempFile(f, cmp.Or(dir, "."), prefix)
}

// Stat implements billy.Basic.
func (f *FS) Stat(name string) (fs.FileInfo, error) { return f.stat("stat", name, how{follow: true}) }

// Lstat implements billy.Symlink.
func (f *FS) Lstat(name string) (fs.FileInfo, error) { return f.stat("lstat", name, how{}) }

func (f *FS) stat(op, name string, h how) (info fs.FileInfo, err error) {
	err = f.at(op, name, h, func(e entry) error {
		info = &Info{Base: path.Base(name), Attr: *e.attr}
		return nil
	})
	return info, err
}

// ReadDir implements billy.Dir.
func (f *FS) ReadDir(name string) (list []fs.FileInfo, err error) {
	err = f.at("readdir", name, how{enter: true}, func(e entry) (err error) {
		list, err = f.list(e.handle)
		return err
	})
	return list, err
}

// list fails for a directory that the user may read but not search, which would look empty.
func (f *FS) list(dir fsop.Handle) ([]fs.FileInfo, error) {
	if _, err := f.lookup(dir, "."); err != nil {
		return nil, err
	}
	if f.mount.BufferWrites {
		return f.listFlushed(dir)
	}
	return f.call.List(dir)
}

// MkdirAll implements billy.Dir.
func (f *FS) MkdirAll(name string, mode fs.FileMode) error {
	return f.at("mkdir", name, how{enter: true, mkdir: &mode}, func(entry) error { return nil })
}

// Remove implements billy.Basic. As in billy's own, the directory of a Chroot can be removed from within.
func (f *FS) Remove(name string) error {
	if f.parent != nil && clean(name) == "." {
		err := f.parent.Remove(f.dir)
		return pathError("remove", name, cmp.Or(errors.Unwrap(err), err))
	}
	return f.at("remove", name, how{}, func(e entry) error {
		if e.is(fsop.TypeDirectory) {
			return f.call.do(&fsop.Rmdir{Dir: e.dir, Name: e.name})
		}
		return f.call.do(&fsop.Remove{Dir: e.dir, Name: e.name})
	})
}

// Rename implements billy.Basic. Like os.Rename, it replaces no directory.
func (f *FS) Rename(from, to string) error {
	return f.at("rename", from, how{}, func(old entry) error {
		if err := f.mount.lostWrite(old.handle); err != nil {
			return err // an incomplete file must not replace a complete one
		}
		e, err := f.walk(to, creating)
		if err != nil {
			return err
		}
		if e.is(fsop.TypeDirectory) && e.handle != old.handle {
			return syscall.EEXIST
		}
		return f.call.do(&fsop.Rename{FromDir: old.dir, FromName: old.name, ToDir: e.dir, ToName: e.name})
	})
}

// Symlink implements billy.Symlink. It stores the target as it is.
func (f *FS) Symlink(target, link string) error {
	return f.at("symlink", link, creating, func(e entry) error {
		return f.call.do(&fsop.Symlink{Dir: e.dir, Name: e.name, Target: target})
	})
}

// Readlink implements billy.Symlink.
func (f *FS) Readlink(link string) (target string, err error) {
	err = f.at("readlink", link, how{}, func(e entry) (err error) {
		target, err = f.call.ReadLink(e.handle)
		return err
	})
	return target, err
}

// Chmod implements billy.Change.
func (f *FS) Chmod(name string, mode fs.FileMode) error {
	return f.set("chmod", name, how{follow: true}, fsop.SetAttrs{Mode: posixMode(mode)})
}

// Chtimes implements billy.Change.
func (f *FS) Chtimes(name string, atime, mtime time.Time) error {
	return f.set("chtimes", name, how{follow: true}, fsop.SetAttrs{Atime: SetTime(atime), Mtime: SetTime(mtime)})
}

// Chown implements billy.Change.
func (f *FS) Chown(name string, uid, gid int) error {
	return f.set("chown", name, how{follow: true}, fsop.SetAttrs{UID: setID(uid), GID: setID(gid)})
}

// Lchown implements billy.Change.
func (f *FS) Lchown(name string, uid, gid int) error {
	return f.set("lchown", name, how{}, fsop.SetAttrs{UID: setID(uid), GID: setID(gid)})
}

// setID takes -1 for no change, as chown(2) does.
func setID(id int) *uint32 {
	if uint32(id) == math.MaxUint32 {
		return nil
	}
	return new(uint32(id))
}

func (f *FS) set(op, name string, h how, set fsop.SetAttrs) error {
	return f.at(op, name, h, func(e entry) error { return f.call.do(&fsop.SetAttr{Object: e.handle, Set: set}) })
}
