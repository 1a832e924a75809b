package treestore

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"bfsd/internal/base/tree"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
	"bfsd/replica/wire"
	"bfsd/replica/wire/pagehash"
)

// stream logs pages for the next checkpoint, and puts them into the tree. The record waits for flush.
func (r *replica) stream(first tree.Key, pages []byte) {
	var heads []byte
	for i := range uint64(len(pages) / tree.ValueMax) {
		heads = tree.AppendPageHead(heads, tree.Key{Hi: first.Hi, Lo: first.Lo + i})
	}
	runs, err := r.store.AppendRuns(r.seq+1, []byte("head"), []wire.Gap{{Offset: 4, Pages: pages}})
	kit.Must(r.t, err)
	r.live.PutPages(first, pages, pagehash.Sum(heads, pages), runs[0], true)
}

func (r *replica) flush() {
	group, err := r.store.Cut()
	kit.Must(r.t, err)
	if group != nil {
		kit.Must(r.t, r.store.Commit(group))
	}
}

// A file is written, changed, read and stored in any order, beside a tree that has all in memory.
func TestStreamsAgreeWithATreeInMemory(t *testing.T) {
	tier.Slow(t)
	const filePages = 160
	for seed := range tier.Pick[uint64](4, 40) {
		rng, noise, disk := rand.New(rand.NewPCG(seed, 0)), rand.NewChaCha8([32]byte{byte(seed)}), vfs.NewMem()
		r, model := start(t, disk, "store", []uint64{1, 1 << 20}[seed%2]), tree.New()
		undo, modelUndo := r.live.Snapshot(), model.Snapshot()
		for step := range 150 {
			first, count := keyOf(rng.Uint64N(filePages)), 1+rng.IntN(50)
			pages := make([]byte, count*tree.ValueMax)
			switch n := rng.IntN(12); {
			case n < 4:
				_, _ = noise.Read(pages)
				r.stream(first, pages)
				for i := range count {
					model.Put(tree.Key{Hi: first.Hi, Lo: first.Lo + uint64(i)}, pages[i*tree.ValueMax:][:tree.ValueMax])
				}
			case n == 4:
				short := pages[:1+rng.IntN(tree.ValueMax)]
				r.live.Put(first, short)
				model.Put(first, short)
			case n == 5:
				r.flush()
			case n == 6:
				r.live.Rollback(undo)
				model.Rollback(modelUndo)
			case n == 7:
				r.checkpoint() // the last runs may be unwritten
				undo, modelUndo = r.live.Snapshot(), model.Snapshot()
			case n == 8:
				got, _ := r.live.Get(first)
				if want, _ := model.Get(first); !bytes.Equal(got, want) {
					t.Fatalf("seed %d, step %d: page %v differs", seed, step, first)
				}
			default:
				got, want := r.live.Reader().WholePages(first, count, true), model.Reader().WholePages(first, count, true)
				if (got == nil) != (want == nil) {
					t.Fatalf("seed %d, step %d: %d whole pages from %v on: %t", seed, step, count, first, got != nil)
				}
				if got != nil && (!bytes.Equal(got.AppendTo(nil), want.AppendTo(nil)) || !slices.Equal(got.Digests(), want.Digests())) {
					t.Fatalf("seed %d, step %d: %d pages from %v on differ", seed, step, count, first)
				}
			}
		}
		r.checkpoint()
		r.stop()
		r = start(t, disk, "store", 1)
		r.sound()
		if r.live.Root() != model.Root() {
			t.Errorf("seed %d: the roots differ", seed)
		}
		r.stop()
	}
}

func TestAStreamIsWrittenOnceAndStaysOutOfMemory(t *testing.T) {
	tier.Slow(t)
	const request, requests = 256, 32
	r := start(t, vfs.Default, t.TempDir(), 1<<30)
	defer r.stop()
	pages := make([]byte, request*tree.ValueMax)
	for n := range uint64(requests) {
		r.stream(keyOf(n*request), pages)
		r.flush()
	}
	r.checkpoint()
	if written := r.store.Usage().Written; written > requests*uint64(len(pages))*11/10 {
		t.Errorf("%d bytes were written for %d MiB", written, requests)
	}
	for range 2 {
		for _, at := range []uint64{request, 20 * request} {
			if !r.live.Reader().Waits(func(in tree.Reader) { in.Has(keyOf(at)) }) {
				t.Errorf("the leaf of page %d is in memory", at)
			}
			if got := r.live.Reader().WholePages(keyOf(at), request, true).AppendTo(nil); !bytes.Equal(got, pages) {
				t.Errorf("the pages from %d on differ", at)
			}
		}
	}
}

type failingRun struct{}

func (failingRun) Read(int, []byte) error { return errors.New("EIO") }

func TestAPageThatTheLogHasLostIsToldFromAStoredOne(t *testing.T) {
	r := start(t, vfs.NewMem(), "store", 1)
	defer r.stop()
	first, page := keyOf(0), bytes.Repeat([]byte{1}, tree.ValueMax)
	r.live.PutPages(first, page, pagehash.Sum(tree.AppendPageHead(nil, first), page), failingRun{}, true)
	lost := r.live.Reader().Rescue(first, first, func(tree.Key, []byte) bool { return true })
	if lost == nil || !errors.Is(lost, tree.ErrNotInLog) {
		t.Errorf("reading it gives %v", lost)
	}
}
