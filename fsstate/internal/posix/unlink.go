package posix

import (
	"bfsd/fsstate/internal/inodes"
	"bfsd/internal/fsop"
)

// victim is an entry to be removed or moved, with its inode.
type victim struct {
	slot uint64
	name string
	n    inodes.Inode
}

// openVictim looks up an entry in a directory that must be writable. dir has been read.
func openVictim(t *inodes.Table, c *fsop.Cred, dir *inodes.Inode, name string, v *victim) fsop.Status {
	if !dir.Permits(c, inodes.MayExec|inodes.MayWrite) {
		return fsop.EACCES
	}
	var ino uint64
	var found bool
	v.name = name
	if v.slot, ino, found = t.View().Find(dir.Ino, name); !found {
		return fsop.ENOENT
	}
	if !t.View().Inode(ino, &v.n) {
		return fsop.EIO
	}
	return fsop.OK
}

// Remove executes fsop.Remove.
func Remove(t *inodes.Table, c *fsop.Cred, a *fsop.Remove, now fsop.Time) *fsop.RemoveResult {
	var dir inodes.Inode
	wcc, s := openDir(t, a.Dir, &dir)
	if s == fsop.OK && fsop.IsDot(a.Name) {
		s = fsop.EACCES // as Linux nfsd_unlink
	}
	var v victim
	if s == fsop.OK {
		s = openVictim(t, c, &dir, a.Name, &v)
	}
	switch {
	case s != fsop.OK:
	case !mayRemove(&v.n, c, &dir):
		s = fsop.EPERM
	case v.n.Type == fsop.TypeDirectory:
		s = fsop.EISDIR
	}
	if s != fsop.OK {
		return &fsop.RemoveResult{Head: fsop.Head{Status: s}, Dir: wcc}
	}
	t.RemoveEntry(&dir, v.slot, v.name)
	t.Unlink(&v.n, dir.Ino, now)
	t.TouchDir(&dir, now)
	wcc.After = dir.Attr()
	return &fsop.RemoveResult{Dir: wcc}
}

// Rmdir executes fsop.Rmdir.
func Rmdir(t *inodes.Table, c *fsop.Cred, a *fsop.Rmdir, now fsop.Time) *fsop.RemoveResult {
	var dir inodes.Inode
	wcc, s := openDir(t, a.Dir, &dir)
	if s == fsop.OK && fsop.IsDot(a.Name) { // RFC 1813 §3.3.13
		if s = fsop.EINVAL; a.Name == ".." {
			s = fsop.EEXIST
		}
	}
	var v victim
	if s == fsop.OK {
		s = openVictim(t, c, &dir, a.Name, &v)
	}
	switch {
	case s != fsop.OK:
	case !mayRemove(&v.n, c, &dir):
		s = fsop.EPERM
	case v.n.Type != fsop.TypeDirectory:
		s = fsop.ENOTDIR
	case v.n.Size != 0:
		s = fsop.ENOTEMPTY
	}
	if s != fsop.OK {
		return &fsop.RemoveResult{Head: fsop.Head{Status: s}, Dir: wcc}
	}
	t.RemoveEntry(&dir, v.slot, v.name)
	t.Erase(&v.n)
	dir.Nlink--
	t.TouchDir(&dir, now)
	wcc.After = dir.Attr()
	return &fsop.RemoveResult{Dir: wcc}
}

// mayRemove reports whether the sticky bit of dir lets n be removed or renamed (POSIX: "restricted
// deletion flag").
func mayRemove(n *inodes.Inode, c *fsop.Cred, dir *inodes.Inode) bool {
	return dir.Mode&inodes.ModeSticky == 0 || inodes.Owns(c, n) || inodes.Owns(c, dir)
}
