package fsstate

import (
	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/inodes"
	"bfsd/fsstate/internal/layout"
)

// ContentsMax is the size of the largest file whose contents a Cache keeps. A small file takes one round to the replicas,
// whatever the network's speed; of a large one the bytes count.
const ContentsMax = fsop.SmallFileMax

// Contents is the number under which the owner of a Cache keeps account of a file's contents, apart from its attributes.
func Contents(ino uint64) uint64 { return ino | 1<<63 }

// newContents reports whether an operation may have given a file that it changed other contents. A Write is not meant.
func newContents(args fsop.Args) bool {
	switch a := args.(type) {
	case *fsop.SetAttr:
		return a.Set.Size != nil
	case *fsop.Create, *fsop.Allocate, *fsop.Deallocate, *fsop.CopyRange:
		return true
	}
	return false
}

// applyContents takes what a change did to the contents of a file, whose record after the change is n.
func (c *Cache) applyContents(op *fsop.Op, n *inodes.Inode, file Taking, take func(ino uint64) Taking) {
	_, writes := op.Args.(*fsop.Write)
	if n.Type != fsop.TypeRegular || (!writes && !newContents(op.Args)) {
		return
	}
	how := take(Contents(n.Ino))
	if how == AsFile {
		how = file
	}
	switch {
	case how != Take && how != Drop:
	case how == Drop:
		c.dropContents(n.Ino)
	case writes:
		c.dropWritten(n.Ino, op)
		c.writeSmall(n, op)
	default:
		c.dropContents(n.Ino)
		if n.Size == 0 { // an empty file has no pages
			c.filled[n.Ino] = true
		}
	}
}

// writeSmall applies a Write to the contents of a small file, if the cache has them.
func (c *Cache) writeSmall(n *inodes.Inode, op *fsop.Op) {
	w := op.Args.(*fsop.Write)
	switch {
	case n.Size > ContentsMax, w.Offset == fsop.AtEnd, fsop.Bundled(op) != nil: // any write of a bundle may have failed
		c.dropSmall(n.Ino)
	case c.filled[n.Ino]:
		inodes.PutPages(c.tree, &c.page, n.Ino, w.Offset, w.Data)
	}
}

func (c *Cache) dropContents(ino uint64) {
	c.pieces.Drop(ino)
	c.dropSmall(ino)
}

func (c *Cache) dropSmall(ino uint64) {
	if c.filled[ino] {
		c.tree.DeleteRange(layout.PageKey(ino, 0), layout.PageKey(ino, ContentsMax/fsop.PageSize))
		delete(c.filled, ino)
	}
}

// LearnContents takes the result of a Read if it has all of a small file. may decides whether the cache takes it.
func (c *Cache) LearnContents(a *fsop.Read, r *fsop.ReadResult, may func(ino uint64) bool) {
	if a.Object.InSnapshot() || a.Offset != 0 || r.Status != fsop.OK || !r.EOF || r.Attr != nil && r.Attr.Nlink == 0 || len(r.Data) > ContentsMax || !may(Contents(a.Object.Ino)) {
		return
	}
	c.dropContents(a.Object.Ino)
	inodes.PutPages(c.tree, &c.page, a.Object.Ino, 0, r.Data)
	c.filled[a.Object.Ino] = true
}
