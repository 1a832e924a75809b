package fsstate

import (
	"fmt"

	"bfsd/internal/tree"
)

// A replica keeps the tree itself in its store, so that names and inodes may leave memory as well. These methods join the two.

// PageCache returns the cache that CachePages has made.
func (fs *FS) PageCache() *tree.PageCache { return fs.pages.Load() }

// Tree returns the state's tree, which is valid until Release.
func (s *Snapshot) Tree() *tree.Snapshot { return s.sealed() }

// Become replaces the state by the one in a tree with the same PageCache. After an error the old state is kept.
func (fs *FS) Become(t *tree.Snapshot) error {
	old := fs.Snapshot()
	defer old.Release()
	fs.tree.Become(t)
	if err := fs.reload(); err != nil {
		fs.Rollback(old)
		return fmt.Errorf("fsstate: load state: %w", err)
	}
	return nil
}

// RulesOf returns the rules of a state of which a tree has a part; 0 if that does not tell, or if this release does not know them.
func RulesOf(t *tree.Snapshot) Rules {
	var s super
	if b, _ := t.Reader().Get(tree.Key{}); s.decode(b) != nil {
		return 0
	}
	return s.rules
}

// Place returns a key on the way to a node that Restore waits for, nil if there is none. It is for Restore's fetch.
func (fs *FS) Place(digest [32]byte) []byte {
	if k, ok := fs.tree.Place(digest); ok {
		return k.Append(nil)
	}
	return nil
}

// touch reads what an operation will most likely need of the tree, except whole pages of a Read.
func (v view) touch(o *Op) {
	if v.unwanted(LocalFrontEnd, o) != nil {
		return
	}
	switch o.Args.(type) {
	case *Observe, *ReadDir, *ReadLink, *Resolve:
		v.query(caller{via: LocalFrontEnd}, o)
		return
	case *Lookup:
		if v.inPast(o.Args) {
			v.query(caller{via: LocalFrontEnd}, o)
		}
	default:
	}
	var n inode
	for _, h := range objectsOf(o.Args) {
		if h != nil && v.inode(h.Ino, &n) && v.super.policy != nil {
			v.region(&n)
		}
	}
	name := func(dir Handle, name string) {
		if _, ino, found := v.find(dir.Ino, name); found {
			v.inode(ino, &n)
		}
	}
	pages := func(file Handle, offset uint64, count int) {
		if offset <= sizeMax && file.Ino <= inoLast {
			v.Keys(pageKey(file.Ino, offset/pageSize), pageKey(file.Ino, (offset+uint64(count))/pageSize), func(tree.Key) bool { return true })
		}
	}
	switch a := o.Args.(type) {
	case *Read:
		pages(a.Object, a.Offset, int(min(a.Count, IOMax)))
	case *Write:
		pages(a.Object, a.Offset, len(a.Data))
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
