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
}

// UseScratch is UseIndex for a tree without checkpoints.
func (c *PageCache) UseScratch(s Scratch) {
	c.UseIndex(s)
	c.scratch = &scratch{Scratch: s}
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
