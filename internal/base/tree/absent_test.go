package tree

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"bfsd/internal/test/tier"
)

// follow restores a tree from a peer.
func follow(t *testing.T, tr *Tree, peer *Snapshot) {
	t.Helper()
	fetch := fetchFrom(tr, peer, func(n int) int { return n / 2 })
	if err := tr.Restore(peer.Root(), fetch, func(uint64) {}); err != nil {
		t.Fatal(err)
	}
}

// A replica reads pages in the background so that its event loop finds them in memory.
func TestPagesStayOnceTheyAreRead(t *testing.T) {
	lo, hi := Key{Hi: 7, Lo: 5}, Key{Hi: 7, Lo: 60}
	each := func(Key, []byte) bool { return true }
	for name, read := range map[string]func(Reader){
		"scanned": func(r Reader) { r.Scan(lo, hi, each) },
		"rescued": func(r Reader) { _ = r.Rescue(lo, hi, each) },
	} {
		tr, want, stored := pagesOf(1024, 100)
		s := tr.Snapshot()
		stored.store(s, want)
		if !tr.Reader().Away(lo, hi) {
			t.Fatal("the pages are in memory: nothing is tested")
		}
		if read(s.Reader()); tr.Reader().Away(lo, hi) || stored.reads != 1 {
			t.Errorf("%s: away %v after %d reads of the store, want one", name, tr.Reader().Away(lo, hi), stored.reads)
		}
	}
}

// A tree whose pages leave memory all the time changes beside one that has no cache.
func TestEvictionChangesNoResult(t *testing.T) {
	tier.Long(t)
	const pages, rounds = 300, 60
	rnd := rand.New(rand.NewPCG(3, 4))
	tr, want, stored := pagesOf(pages, 80)
	plain, _, _ := pagesOf(pages, pages)
	plain.CachePages(nil)
	follower := tr.Successor()
	var last *Snapshot
	told, absent := map[Key][]byte{}, 0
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
		absent += len(want) - tr.root.inMemory()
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
		k1, ok1 := tr.Reader().FromEnd(Key{}, hi, round)
		k2, ok2 := plain.Reader().FromEnd(Key{}, hi, round)
		if k1 != k2 || ok1 != ok2 {
			t.Fatalf("round %d: another key", round)
		}
		if s.Root() != plain.Root() || !equal(told, want) || !equal(contents(tr.Reader()), want) || !equal(contents(follower.Reader()), want) {
			t.Fatalf("round %d: the content differs", round)
		}
	}
	if absent < rounds*pages/5 {
		t.Errorf("only %d pages were absent: little is tested", absent)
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
	loaded := written.Successor()
	for k, v := range want {
		loaded.PutStored(k, v)
	}
	k := Key{Hi: 7, Lo: 20}
	want[k] = bytes.Repeat([]byte{0xee}, ValueMax)
	for name, tr := range map[string]*Tree{"loaded": loaded} {
		if tr.Put(k, want[k]); tr.Root() != rebuilt(want, 1) || !equal(contents(tr.Reader()), want) {
			t.Errorf("%s: the write is lost", name)
		}
	}
}
