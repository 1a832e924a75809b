package posix

import (
	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/inodes"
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
	return unlinkAt(t, c, a.Dir, a.Name, false, now)
}

// Rmdir executes fsop.Rmdir.
func Rmdir(t *inodes.Table, c *fsop.Cred, a *fsop.Rmdir, now fsop.Time) *fsop.RemoveResult {
	return unlinkAt(t, c, a.Dir, a.Name, true, now)
}

// unlinkAt is unlinkat(2), and rmdir its flag AT_REMOVEDIR.
func unlinkAt(t *inodes.Table, c *fsop.Cred, h fsop.Handle, name string, rmdir bool, now fsop.Time) *fsop.RemoveResult {
	var dir inodes.Inode
	var v victim
	wcc, s := openDir(t, h, &dir)
	switch {
	case s != fsop.OK:
	case !fsop.IsDot(name):
		s = openVictim(t, c, &dir, name, &v)
	case !rmdir:
		s = fsop.EACCES // as Linux nfsd_unlink
	case name == ".": // RFC 1813 §3.3.13
		s = fsop.EINVAL
	default:
		s = fsop.EEXIST
	}
	switch isDir := v.n.Type == fsop.TypeDirectory; {
	case s != fsop.OK:
	case !mayRemove(&v.n, c, &dir):
		s = fsop.EPERM
	case isDir && !rmdir:
		s = fsop.EISDIR
	case !isDir && rmdir:
		s = fsop.ENOTDIR
	case isDir && v.n.Size != 0:
		s = fsop.ENOTEMPTY
	}
	if s != fsop.OK {
		return &fsop.RemoveResult{Head: fsop.Head{Status: s}, Dir: wcc}
	}
	t.NoteRemoval(&v.n, inodes.Place{Dir: dir.Ino, Slot: v.slot})
	t.RemoveEntry(&dir, v.slot, v.name)
	if rmdir {
		t.Erase(&v.n)
		dir.Nlink--
	} else {
		t.Unlink(&v.n, dir.Ino, now)
	}
	t.TouchDir(&dir, now)
	wcc.After = dir.Attr()
	return &fsop.RemoveResult{Dir: wcc}
}

// mayRemove reports whether the sticky bit of dir lets n be removed or renamed (POSIX: "restricted
// deletion flag").
func mayRemove(n *inodes.Inode, c *fsop.Cred, dir *inodes.Inode) bool {
	return dir.Mode&inodes.ModeSticky == 0 || inodes.Owns(c, n) || inodes.Owns(c, dir)
}
