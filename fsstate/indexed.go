package fsstate

import (
	"bfsd/fsstate/internal/export"
	"bfsd/fsstate/internal/inodes"
	"bfsd/fsstate/internal/layout"
	"bfsd/internal/fsop"
	"bfsd/internal/tree"
)

// A replica keeps the tree itself in its store, so that names and inodes may leave memory as well. These methods join the two.

// PageCache returns the cache that CachePages has made.
func (fs *FS) PageCache() *tree.PageCache { return fs.pages.Load() }

// Tree returns the state's tree, which is valid until Release.
func (s *Snapshot) Tree() *tree.Snapshot { return s.sealed() }

// RulesOf returns the rules of a state of which a tree has a part; 0 if that does not tell, or if this release does not know them.
func RulesOf(t *tree.Snapshot) Rules {
	var s layout.Super
	if b, _ := t.Reader().Get(tree.Key{}); s.Decode(b) != nil {
		return 0
	}
	return s.Rules
}

// Place returns a key on the way to a node that Restore waits for, nil if there is none. It is for Restore's fetch.
func (fs *FS) Place(digest [32]byte) []byte {
	if k, ok := fs.tree.Place(digest); ok {
		return k.Append(nil)
	}
	return nil
}

// touch reads what an operation will most likely need of the tree, except whole pages of a Read.
func (v reader) touch(o *Op) {
	if v.unwanted(LocalFrontEnd, o) != nil {
		return
	}
	switch o.Args.(type) {
	case *Observe, *ReadDir, *ReadLink, *Resolve, *Seek, *ListXattrs, *FindRemoved:
		v.query(export.Caller{Via: LocalFrontEnd}, o)
		return
	case *Lookup:
		if v.inPast(o.Args) {
			v.query(export.Caller{Via: LocalFrontEnd}, o)
		}
	default:
	}
	var n inodes.Inode
	for _, h := range fsop.ObjectsOf(o.Args) {
		if h != nil && v.AnyInode(h.Ino, &n) && v.State.Policy != nil {
			v.Region(&n)
		}
	}
	name := func(dir Handle, name string) {
		if _, ino, found := v.Find(dir.Ino, name); found {
			v.Inode(ino, &n)
		}
	}
	pages := func(file Handle, offset uint64, count int) {
		if offset <= fsop.SizeMax && file.Ino <= fsop.InoLast {
			v.Keys(layout.PageKey(file.Ino, offset/PageSize), layout.PageKey(file.Ino, (offset+uint64(count))/PageSize), func(tree.Key) bool { return true })
		}
	}
	switch a := o.Args.(type) {
	case *Read:
		pages(a.Object, a.Offset, int(min(a.Count, IOMax)))
	case *Write:
		pages(a.Object, a.Offset, len(a.Data))
	case *KeepRemoved:
		v.findRemoved(LocalFrontEnd, a.Objects)
	case *Allocate:
		pages(a.Object, a.Offset, 0)
		pages(a.Object, a.Offset+a.Length, 0)
	case *Deallocate:
		pages(a.Object, a.Offset, 0)
		pages(a.Object, a.Offset+a.Length, 0)
	case *Lookup:
		name(a.Dir, a.Name)
	case *Create:
		name(a.Dir, a.Name)
	case *Mkdir:
		name(a.Dir, a.Name)
	case *Symlink:
		name(a.Dir, a.Name)
	case *Link:
		name(a.Dir, a.Name)
	case *Remove:
		name(a.Dir, a.Name)
	case *Rmdir:
		name(a.Dir, a.Name)
	case *Rename:
		name(a.FromDir, a.FromName)
		name(a.ToDir, a.ToName)
	default:
	}
}
