// Package treestore keeps a tree in a store, so that neither a start nor a state transfer needs memory or time for all of it.
//
// The store always has the pairs and the index of one tree. That is a checkpoint's, or a mixture that a transfer or damage has left, and from which
// the next transfer goes on. Start reading at [Keeper].
package treestore

import (
	"cmp"
	"errors"
	"fmt"

	"bfsd/internal/base/tree"
	"bfsd/replica/store"
	"bfsd/replica/wire/pagehash"
)

// Keeper knows which tree a store has. Only the goroutine that writes checkpoints may use it.
type Keeper struct {
	store *store.Store
	pages *tree.PageCache
	step  int // bytes of changes that may be in memory alone

	// LevelOf returns the feature level in a part of a state, 0 if it has none. The store is told before it gets that part, because it
	// decides by them where pages go.
	LevelOf func(*tree.Snapshot) uint32

	stored  *tree.Snapshot // nil: not known, so the next write replaces everything
	mixed   bool           // stored is no checkpoint
	next    *tree.Tree     // what transfers have brought since
	pending int            // bytes of that
}

// Bounds of a step: smaller ones would take their time in syncs, and larger ones hold more up.
const stepLeast, stepMost = 64 << 10, 32 << 20

// New makes a store the index of a cache that may take so much memory.
func New(s *store.Store, pages *tree.PageCache, memory uint64) *Keeper {
	pages.UseIndex(index{s})
	pages.ReadInParallel(make(readers, readersMax).each)
	pages.WalkApart(func(walk func()) { go walk() })
	pages.HashPagesWith(pagehash.Sum)
	return &Keeper{store: s, pages: pages, step: int(min(max(memory/4, stepLeast), stepMost))}
}

// index implements tree.Index.
type index struct{ of *store.Store }

// Records implements tree.Index.
func (x index) Records(version uint64, from, to []byte, yield func(key, record []byte) bool) (uint64, error) {
	return x.of.RecordsOf(version, from, to, yield)
}

// Small implements tree.Index.
func (x index) Small(version uint64, from, to []byte, yield func(key, value []byte) bool) (uint64, error) {
	return x.of.SmallOf(version, from, to, yield)
}

// Pairs calls yield for each pair of a state, in key order. It stops at the first error and returns it.
type Pairs = func(yield func(key, value []byte) error) error

// Open returns the stored tree, which is valid until the next write; nil if the store has no usable index. sound is the root of its checkpoint.
func (k *Keeper) Open(sound tree.Digest) (*tree.Snapshot, error) {
	stub, err := k.store.IndexRoot()
	if stub == nil {
		return nil, err
	}
	if k.stored, err = k.pages.Open(stub); err != nil {
		return nil, err
	}
	k.mixed = k.stored.Root() != sound
	return k.stored, nil
}

// Rebuild is Open that makes the index anew, from the pages that are not damaged. watch sees them being read. An error beside a tree
// says why that lacks some.
func (k *Keeper) Rebuild(sound tree.Digest, watch func(Pairs) Pairs) (*tree.Snapshot, error) {
	err := k.reindex(watch(k.store.Pages))
	damage := err
	if err != nil && !store.IsUnread(err) {
		if err = k.store.Salvage(); err == nil {
			err = k.reindex(watch(k.store.Pages))
		}
	}
	if err != nil {
		k.stored = nil
		return nil, err
	}
	if k.mixed = k.stored.Root() != sound; k.mixed {
		return k.stored, damage
	}
	return k.stored, nil
}

func (k *Keeper) reindex(pairs Pairs) error {
	if err := k.store.DropIndex(); err != nil {
		return err
	}
	t := k.empty()
	k.stored = t.Snapshot()
	err := k.each(pairs, t.PutStored, func() error { return k.write(store.Update{}, t.Snapshot(), false) })
	if err != nil {
		return err
	}
	s := t.Snapshot()
	return k.write(store.Update{Root: s.Stub()}, s, false)
}

func (k *Keeper) empty() *tree.Tree {
	t := tree.New()
	t.CachePages(k.pages)
	return t
}

// each calls put for each pair, and step whenever they may have filled the memory for one.
func (k *Keeper) each(pairs Pairs, put func(tree.Key, []byte), step func() error) (err error) {
	defer tree.CatchLoss(&err)
	const beside = 64 // bytes of a pair's key and its part of the nodes
	taken := 0
	return pairs(func(key, value []byte) error {
		if len(key) != tree.KeyLen || len(value) > tree.ValueMax {
			return fmt.Errorf("a key of %d bytes with a value of %d", len(key), len(value))
		}
		put(tree.ParseKey(key), value)
		if taken += beside + len(value); taken < k.step {
			return nil
		}
		taken = 0
		return step()
	})
}

// WriteError is a failure of the store, not of the source of a state.
type WriteError struct{ error }

// Unwrap returns the failure.
func (e WriteError) Unwrap() error { return e.error }

// Fill returns the tree with some pairs, which Commit must get next. All but the last of them replace the stored ones.
func (k *Keeper) Fill(pairs Pairs) (*tree.Snapshot, error) {
	t := k.empty()
	k.stored = nil
	err := k.each(pairs, t.Put, func() error { return k.writeStep(t.Snapshot()) })
	return t.Snapshot(), err
}

// Fetch returns the tree with a root, which Commit must get next. It begins with what earlier calls have brought, or else with the service's own state.
// A part is written while the next one arrives. stepped is called on another goroutine when it has replaced the stored pairs.
// The other arguments are those of tree.Converge.
func (k *Keeper) Fetch(own *tree.Snapshot, root tree.Digest, fetch func([]tree.Digest) ([]tree.Node, error), kept func(uint64), stepped func() error) (*tree.Snapshot, error) {
	switch {
	case k.next != nil:
	case k.stored != nil && k.mixed:
		k.next = k.stored.Fork()
	default:
		k.next = own.ForkApart()
	}
	t, size := k.next, k.next.Reader().Size()
	var writing background
	defer func() { _ = writing.wait() }() // a lost page ends Converge with a panic
	err := t.Converge(root, fetch, kept, func(bytes int) error {
		if k.pending += bytes; k.pending < k.step {
			return nil
		}
		err := writing.wait()
		if err != nil {
			return err
		}
		if k.store.Usage().FreeBelow(4 * stepMost) { // fetching some pairs again is better than a full disk
			t.Shed(size)
		}
		step := t.Snapshot()
		k.pending = 0
		writing.start(func() error {
			err := k.writeStep(step)
			if err != nil {
				return err
			}
			k.pages.DropStreams()
			return stepped()
		})
		return nil
	})
	return t.Snapshot(), cmp.Or(writing.wait(), err)
}

// Place returns a key on the way to a node that Fetch waits for. It is for Fetch's goroutine.
func (k *Keeper) Place(d tree.Digest) []byte { return k.next.Place(d) }

func (k *Keeper) writeStep(s *tree.Snapshot) error {
	if err := k.require(s); err != nil {
		return err
	}
	k.mixed = true
	return k.write(store.Update{Root: s.Stub()}, s, true)
}

func (k *Keeper) require(s *tree.Snapshot) error {
	if k.LevelOf == nil {
		return nil
	}
	if err := k.store.Require(k.LevelOf(s)); err != nil {
		return WriteError{err}
	}
	return nil
}

// Commit stores a state as a checkpoint.
func (k *Keeper) Commit(meta store.Meta, s *tree.Snapshot) error {
	if err := k.require(s); err != nil {
		return err
	}
	meta.Size = s.Reader().Size()
	k.mixed, k.next, k.pending = false, nil, 0
	return k.write(store.Update{Meta: &meta, Root: s.Stub()}, s.Fork().Snapshot(), true)
}

// write stores a tree, or only its index, and takes the snapshot over.
func (k *Keeper) write(u store.Update, s *tree.Snapshot, pairs bool) error {
	u.Wholly = k.stored == nil
	if err := k.store.Update(u, func(w *store.Writer) error { return s.Changes(k.stored, pairs, w) }); err != nil {
		return WriteError{err}
	}
	if k.stored != nil {
		k.stored.Release()
	}
	k.stored = s
	s.Stored()
	return nil
}

// Repair writes the damaged part of the store again; key is one of its pages, if that is known. The error is a *tree.LostPageError if something is
// neither in memory nor to be had.
func (k *Keeper) Repair(key []byte, why error) (wrote uint64, err error) {
	if k.stored == nil {
		return 0, nil // the next write replaces everything
	}
	r := store.Repair{From: key, To: key, Why: why, Root: k.stored.Stub(), Pages: k.stored.Between}
	r.Records = func(from, to []byte, emit func(key, value []byte) error) (err error) {
		defer tree.CatchLoss(&err)
		return k.stored.Records(from, to, emit)
	}
	if missed, ok := errors.AsType[*tree.DamageError](why); ok {
		r.From, r.To, r.OfRecords = missed.From, missed.To, missed.Records
	}
	return k.store.Repair(r)
}
