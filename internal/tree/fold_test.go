package tree

import (
	"bytes"
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"

	"bfsd/internal/test/tier"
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
	tier.Long(t)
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
	tier.Long(t)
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

// The event loop takes a snapshot for a reader in the background, and goes on with a write to the next page.
func TestAPageThatASnapshotReadsIsInMemoryAfterItsNeighborChanged(t *testing.T) {
	tr, want, stored := pagesOf(1024, 100)
	s, k := tr.Snapshot(), Key{Hi: 7, Lo: 5}
	stored.store(s, want)
	tr.Put(Key{Hi: 7, Lo: 4}, make([]byte, ValueMax))
	if !tr.Reader().Away(k, k) {
		t.Fatal("the page is in memory: nothing is tested")
	}
	if s.Reader().Get(k); tr.Reader().Away(k, k) {
		t.Error("the page is still away")
	}
}

// An export reads an earlier state, which pushes out the pages of a newer file.
func TestNodesFoldWhenAnotherStatesReaderEvictsTheirPages(t *testing.T) {
	tr, want, stored := pagesOf(1024, 320)
	old := tr.Snapshot()
	stored.store(old, want)
	for i := range uint64(256) {
		k := Key{Hi: 8, Lo: i}
		want[k] = make([]byte, ValueMax)
		tr.Put(k, want[k])
	}
	stored.store(tr.Snapshot(), want)
	contents(old.Reader())
	if leaves, pages := tr.root.keptLeaves(), tr.root.inMemory(); leaves > pages+4*16 {
		t.Errorf("%d leaves for %d pages in memory", leaves, pages)
	}
}

func TestPagesThatARestoreReplacedLeaveTheCache(t *testing.T) {
	tr, want, stored := pagesOf(512, 1024)
	stored.store(tr.Snapshot(), want)
	peer := New()
	for k := range want {
		want[k] = bytes.Repeat([]byte{0xee}, ValueMax)
		peer.Put(k, want[k])
	}
	follow(t, tr, peer.Snapshot())
	stored.store(tr.Snapshot(), want)
	if n := len(tr.pages.resident.current); n > 0 {
		t.Errorf("the cache holds %d pages that no state has", n)
	}
}

// A tree that is being loaded has taken no snapshot yet, so its writer changes nodes in place.
func TestAWriteBesideAbsentPagesIsKeptBeforeTheFirstSnapshot(t *testing.T) {
	written, want, stored := pagesOf(64, 0)
	s := written.Snapshot()
	stored.store(s, want)
	summarized, loaded := written.Successor(), written.Successor()
	if err := s.Summaries(nil, summarized.PutSummary); err != nil {
		t.Fatal(err)
	}
	for k, v := range want {
		loaded.PutStored(k, v)
	}
	k := Key{Hi: 7, Lo: 20}
	want[k] = bytes.Repeat([]byte{0xee}, ValueMax)
	for name, tr := range map[string]*Tree{"summarized": summarized, "loaded": loaded} {
		if tr.Put(k, want[k]); tr.Root() != rebuilt(want, 1) || !equal(contents(tr.Reader()), want) {
			t.Errorf("%s: the write is lost", name)
		}
	}
}

// The heap itself is measured, because an array inside a folded node, or a peer's download, could keep leaves that the tree has dropped.
func TestAnAbsentPageTakesLittleMemory(t *testing.T) {
	const pages = 1 << 14
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc) / pages
	}
	before, tr, page := heap(), New(), make([]byte, ValueMax)
	tr.CachePages(NewPageCache(nil, Key{}.last(0), 0))
	for i := range uint64(pages) {
		if tr.Put(Key{Hi: 7, Lo: i}, page); i%256 == 255 {
			tr.Root()
			tr.Snapshot().Stored()
		}
	}
	rest := heap()
	s := tr.Snapshot()
	for i := uint64(0); i < pages; i += 16 {
		path := s.Path(Key{Hi: 7, Lo: i})
		for _, d := range path[:len(path)-1] {
			s.Node(d)
		}
	}
	if served := heap(); rest-before > nodeBytes/3 || served-rest > 100 {
		t.Errorf("a page takes %d bytes, and %d more after a peer has asked for its parent", rest-before, served-rest)
	}
	runtime.KeepAlive(s)
}
