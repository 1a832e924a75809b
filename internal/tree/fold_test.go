package tree

import (
	"bytes"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
)

// keptLeaves counts the leaves that take memory.
func (n *node) keptLeaves() (leaves int) {
	if n == nil {
		return 0
	}
	if n.kind != inner {
		return 1
	}
	if kids := n.kids.Load(); kids != nil {
		for _, kid := range kids {
			leaves += kid.keptLeaves()
		}
	}
	return leaves
}

func TestPagesOutsideMemoryKeepNoLeaves(t *testing.T) {
	const pages, cached = 64 * 16, 100
	all := Key{}.last(0)
	for name, way := range map[string]func(t *testing.T, written *Tree, want map[Key][]byte) *Tree{
		"written": func(_ *testing.T, tr *Tree, _ map[Key][]byte) *Tree { return tr },
		"read again": func(_ *testing.T, tr *Tree, _ map[Key][]byte) *Tree {
			contents(tr.Reader())
			return tr
		},
		"listed": func(_ *testing.T, tr *Tree, _ map[Key][]byte) *Tree {
			tr.Reader().Keys(Key{}, all, func(Key) bool { return true })
			tr.Reader().Digests(Key{}, all, func(Key, Digest) bool { return true })
			return tr
		},
		"distrusted": func(_ *testing.T, tr *Tree, _ map[Key][]byte) *Tree {
			tr.Distrust()
			return tr
		},
		"begun with summaries": func(t *testing.T, written *Tree, _ map[Key][]byte) *Tree {
			tr := written.Successor()
			if err := written.Snapshot().Summaries(nil, tr.PutSummary); err != nil {
				t.Fatal(err)
			}
			return tr
		},
		"loaded": func(_ *testing.T, written *Tree, want map[Key][]byte) *Tree {
			tr := written.Successor()
			for _, k := range slices.SortedFunc(maps.Keys(want), Key.Compare) {
				tr.PutStored(k, want[k])
			}
			tr.Root()
			tr.Snapshot().Stored()
			return tr
		},
		"fetched": func(t *testing.T, written *Tree, _ map[Key][]byte) *Tree {
			tr := written.Successor()
			follow(t, tr, written.Snapshot())
			return tr
		},
	} {
		t.Run(name, func(t *testing.T) {
			written, want, stored := pagesOf(pages, cached)
			stored.store(written.Snapshot(), want)
			tr := way(t, written, want)
			if n, most := tr.root.keptLeaves(), cached+2*16; n > most {
				t.Errorf("%d pages have %d leaves, want %d at most", pages, n, most)
			}
			if tr.Root() != rebuilt(want, 1) || !equal(contents(tr.Reader()), want) {
				t.Error("the tree differs")
			}
		})
	}
}

// follow restores a tree whose page store has the pairs already.
func follow(t *testing.T, tr *Tree, peer *Snapshot) {
	t.Helper()
	fetch := fetchFrom(peer, func(n int) int { return n / 2 })
	if err := tr.Restore(peer.Root(), fetch, func(uint64) {}, func(Key, []byte) error { return nil }); err != nil {
		t.Fatal(err)
	}
}

// A replica reads pages in the background so that its event loop finds them in memory.
func TestPagesOfFoldedNodesStayOnceTheyAreRead(t *testing.T) {
	lo, hi := Key{Hi: 7, Lo: 5}, Key{Hi: 7, Lo: 60}
	each := func(Key, []byte) bool { return true }
	for name, read := range map[string]func(Reader){
		"scanned": func(r Reader) { r.Scan(lo, hi, each) },
		"rescued": func(r Reader) { _ = r.Rescue(lo, hi, each) },
	} {
		tr, want, stored := pagesOf(1024, 100)
		s := tr.Snapshot()
		stored.store(s, want)
		if tr.root.group(lo).keptLeaves() != 0 {
			t.Fatal("the node is not folded: nothing is tested")
		}
		if read(s.Reader()); tr.Reader().Away(lo, hi) || stored.reads != 1 {
			t.Errorf("%s: away %v after %d reads of the store, want one", name, tr.Reader().Away(lo, hi), stored.reads)
		}
	}
}

// TestFoldingChangesNoResult changes a tree whose nodes are folded all the time, beside one that has no cache.
func TestFoldingChangesNoResult(t *testing.T) {
	const pages, rounds = 300, 60
	rnd := rand.New(rand.NewPCG(3, 4))
	tr, want, stored := pagesOf(pages, 80)
	plain, _, _ := pagesOf(pages, pages)
	plain.CachePages(nil)
	follower := tr.Successor()
	var last *Snapshot
	told, folded := map[Key][]byte{}, 0
	for round := range rounds {
		lo := Key{Hi: 7, Lo: rnd.Uint64N(pages)}
		hi := Key{Hi: 7, Lo: lo.Lo + rnd.Uint64N(40)}
		size := []int{ValueMax, ValueMax, ValueMax, ValueMax, ValueMax - 1, 10, -1}[rnd.IntN(7)]
		if size < 0 && tr.DeleteRange(lo, hi) != plain.DeleteRange(lo, hi) {
			t.Fatalf("round %d: another number of keys is removed", round)
		}
		for k := lo; k.Lo <= hi.Lo; k.Lo++ {
			if delete(want, k); size >= 0 {
				want[k] = bytes.Repeat([]byte{byte(rnd.Uint32())}, size)
				tr.Put(k, want[k])
				plain.Put(k, want[k])
			}
		}
		s := tr.Snapshot()
		stored.store(s, want)
		folded += len(want) - tr.root.keptLeaves()
		if err := s.Diff(last, func(k Key, val []byte) error {
			if told[k] = val; val == nil {
				delete(told, k)
			}
			return nil
		}); err != nil {
			t.Fatal(err)
		}
		last = s
		follow(t, follower, s)
		at := rnd.Uint64N(tr.Reader().Size())
		k1, ok1 := tr.Reader().FromEnd(Key{}, hi, round)
		k2, ok2 := plain.Reader().FromEnd(Key{}, hi, round)
		if k1 != k2 || ok1 != ok2 || s.KeyAt(at) != plain.Snapshot().KeyAt(at) || !slices.Equal(s.Path(lo), plain.Snapshot().Path(lo)) {
			t.Fatalf("round %d: another key or path", round)
		}
		if s.Root() != plain.Root() || !equal(told, want) || !equal(contents(tr.Reader()), want) || !equal(contents(follower.Reader()), want) {
			t.Fatalf("round %d: the content differs", round)
		}
	}
	if folded < rounds*pages/5 {
		t.Errorf("only %d pages were in folded nodes: little is tested", folded)
	}
}
