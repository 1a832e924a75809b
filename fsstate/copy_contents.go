package fsstate

// ContentsMax is the size of the largest file whose contents a Copy keeps. A small file takes one round to the replicas,
// whatever the network's speed; of a large one the bytes count.
const ContentsMax = 256 << 10

// Contents is the number under which the owner of a Copy keeps account of a file's contents, apart from its attributes.
func Contents(ino uint64) uint64 { return ino | 1<<63 }

// Touches returns the inode numbers of the objects whose names, attributes or contents the operation may change: the object itself, or
// the directories with its entries.
func (op *Op) Touches() (list []uint64) {
	if op.Args.Kind().operation().effect != changesFiles {
		return nil
	}
	for _, h := range objectsOf(op.Args) {
		if h != nil && h.Ino != 0 {
			list = append(list, h.Ino)
		}
	}
	return list
}

// newContents reports whether an operation may have given a file that it changed other contents. A Write is not meant.
func newContents(args Args) bool {
	switch a := args.(type) {
	case *SetAttr:
		return a.Set.Size != nil
	case *Create:
		return true
	}
	return false
}

// applyContents takes what a change did to the contents of a file, whose record after the change is n.
func (c *Copy) applyContents(args Args, n *inode, take func(ino uint64) Taking) {
	w, writes := args.(*Write)
	if n.typ != TypeRegular || !writes && !newContents(args) {
		return
	}
	switch take(Contents(n.ino)) {
	case Ignore:
	case Drop:
		c.dropContents(n.ino)
	case Take:
		switch {
		case n.size > ContentsMax:
			c.dropContents(n.ino)
		case writes && c.filled[n.ino]:
			c.files.putPages(n.ino, w.Offset, w.Data)
		case !writes:
			c.dropContents(n.ino)
			c.filled[n.ino] = n.size == 0 // an empty file has no pages
		}
	}
}

func (c *Copy) dropContents(ino uint64) {
	c.dropPieces(ino)
	if c.filled[ino] {
		c.tree.DeleteRange(pageKey(ino, 0), pageKey(ino, ContentsMax/pageSize))
		delete(c.filled, ino)
	}
}

// LearnContents takes the result of a Read if it has all of a small file. may decides whether the copy takes it.
func (c *Copy) LearnContents(a *Read, r *ReadResult, may func(ino uint64) bool) {
	if a.Object.InSnapshot() || a.Offset != 0 || r.Status != OK || !r.EOF || len(r.Data) > ContentsMax || !may(Contents(a.Object.Ino)) {
		return
	}
	c.dropContents(a.Object.Ino)
	c.files.putPages(a.Object.Ino, 0, r.Data)
	c.filled[a.Object.Ino] = true
}
