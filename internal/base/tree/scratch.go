package tree

// Scratch is an Index that a tree fills by itself while it is loaded or restored. It has one
// version, so a snapshot is valid only until the next PutStored or Restore.
type Scratch interface {
	Index
	// The Writer gets no page that the PageStore has already.
	Writer
	// Commit makes the Writer's changes visible.
	Commit() error
}

// scratch knows which state a Scratch has. It belongs to the tree's writer.
type scratch struct {
	Scratch
	stored  *Snapshot // nil: the empty state
	pending int       // about the memory of what came since
	first   bool      // the last Restore began with nothing stored, so its pages replace none
}

// UseScratch is UseIndex for a tree without checkpoints.
func (c *PageCache) UseScratch(s Scratch) {
	c.UseIndex(s)
	c.scratch = &scratch{Scratch: s}
}

// passOn is Put for a page of the first Restore, which goes to the Scratch at once and takes no
// memory. It does nothing unless it returns true.
func (t *Tree) passOn(k Key, val []byte, leaf Digest) bool {
	c := t.pages
	if c == nil || c.scratch == nil || !c.scratch.first || len(val) < PageMin || k.Compare(c.last) > 0 {
		return false
	}
	if err := c.scratch.Put(k.Append(nil), val); err != nil {
		panic(&LostPageError{k, err})
	}
	t.Put(k, elsewhere[:len(val)])
	t.root.leaf(k).storedAs(leaf)
	c.nodes.taken.Add(nodeSize) // markStored passes over it
	return true
}

// spill notes the memory of new pairs, and stores the tree when they take a quarter of the cache.
func (t *Tree) spill(bytes int) error {
	if t.pages == nil || t.pages.scratch == nil {
		return nil
	}
	x := t.pages.scratch
	x.pending += bytes
	if x.pending < max(int(t.pages.limit.Load())/4, 1)*ValueMax {
		return nil
	}
	s := t.Snapshot()
	c := changes{to: x, pairs: true, newPages: true, reader: s.Reader()}
	if err := c.between(x.stored, s); err != nil {
		return err
	}
	if err := x.Commit(); err != nil {
		return err
	}
	if x.stored != nil {
		x.stored.Release()
	}
	x.stored, x.pending = s, 0
	s.Stored()
	return nil
}

// mustSpill is spill that panics with a *LostPageError: the tree is of no use after a failure.
func (t *Tree) mustSpill(near Key, bytes int) {
	if err := t.spill(bytes); err != nil {
		panic(&LostPageError{near, err})
	}
}
