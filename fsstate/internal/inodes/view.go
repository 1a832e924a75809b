package inodes

import (
	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/layout"
	"bfsd/internal/base/tree"
)

// View is a state to read from, with its superblock.
type View struct {
	tree.Reader
	State  *State
	Past   *Layer           // nil unless the view is of a snapshot (pastview.go)
	Needed *Needed          // nil unless the state is a Cache, which may lack something
	known  map[uint64]above // by inode number; nil unless the view is remembering
}

// Inode reads inode ino into n; false if there is none, or if it has been removed.
func (v View) Inode(ino uint64, n *Inode) bool { return v.AnyInode(ino, n) && !n.Removed }

// AnyInode is Inode, but also finds a removed file that is still kept.
func (v View) AnyInode(ino uint64, n *Inode) bool {
	if ino == 0 || ino > fsop.InoLast {
		return false
	}
	b, ok := v.Get(layout.InodeKey(ino))
	ok = ok && n.Decode(ino, b) && (v.Past == nil || n.Nlink > 0) // see Version.Record
	if ok {
		n.Gen ^= v.State.generationMask(ino)
	}
	if ok && v.Past != nil { // snapshots reserve nothing
		n.Used, n.Reserved = n.Used-n.Reserved, 0
	}
	if v.Needed != nil {
		return v.needInode(ino, n, ok)
	}
	return ok
}

// Load reads the inode that a handle names.
func (v View) Load(h fsop.Handle, n *Inode) fsop.Status {
	if !v.AnyInode(h.Ino, n) || n.Handle() != h {
		return fsop.ESTALE
	}
	return fsop.OK
}

// LoadDir reads the directory that a handle names. On ENOTDIR dir holds the inode that the handle
// does name.
func (v View) LoadDir(h fsop.Handle, dir *Inode) fsop.Status {
	if s := v.Load(h, dir); s != fsop.OK {
		return s
	}
	if dir.Type != fsop.TypeDirectory {
		return fsop.ENOTDIR
	}
	return fsop.OK
}
