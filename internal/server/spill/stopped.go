package spill

import "bfsd/replica/store"

// Stopped is Pages for the checkpoint of a stopped replica, whose store has all pairs. The store's
// own index is not used: a check must see the pairs that it does not name, and earlier releases
// have none.
type Stopped struct {
	*index
	store *store.Store
}

// Over returns the pairs of a store, with a temporary index.
func Over(s *store.Store, place Place) Stopped { return Stopped{newIndex(place), s} }

// Pairs implements fsstate.PageStore.
func (s Stopped) Pairs(_ uint64, from, to []byte, yield func(key, value []byte) bool) (uint64, error) {
	return s.store.PagesOf(0, from, to, yield)
}

// Small implements tree.Index.
func (s Stopped) Small(_ uint64, from, to []byte, yield func(key, value []byte) bool) (uint64, error) {
	return s.store.SmallOf(0, from, to, yield)
}

// Put implements tree.Writer.
func (Stopped) Put(_, _ []byte) error { return nil }

// Drop implements tree.Writer.
func (Stopped) Drop(_, _ []byte) error { return nil }
