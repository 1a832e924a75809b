package tree

import (
	"bytes"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"

	"bfsd/internal/test/tier"
)

// shelves is a PageStore in memory, the newest state last.
type shelves struct {
	mu     sync.Mutex
	states []map[Key][]byte
	reads  int
	err    error

	elsewhere map[Key][]byte // what Mend finds
}

// store keeps a snapshot's pairs, and says so.
func (s *shelves) store(snap *Snapshot, pairs map[Key][]byte) {
	snap.Root()
	s.mu.Lock()
	s.states = append(s.states, maps.Clone(pairs))
	s.mu.Unlock()
	snap.Stored()
}

// Pairs implements PageStore.
func (s *shelves) Pairs(version uint64, from, to Key, yield func(k Key, value []byte) bool) (older uint64, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reads++
	if s.err != nil || len(s.states) == 0 {
		return 0, s.err
	}
	state := s.states[len(s.states)-1-int(version)]
	for _, k := range slices.SortedFunc(maps.Keys(state), Key.Compare) {
		if from.Compare(k) <= 0 && k.Compare(to) <= 0 && !yield(k, bytes.Clone(state[k])) {
			break
		}
	}
	return (version + 1) % uint64(len(s.states)), nil
}

// Mend implements PageStore.
func (s *shelves) Mend(k Key, _ Digest, _ error) (encoding []byte, again bool) {
	if s.elsewhere[k] == nil {
		return nil, false
	}
	return appendPair([]byte{tagLeaf}, k, s.elsewhere[k]), false
}

// inMemory counts the pages below a node that are in memory.
func (n *node) inMemory() (pages int) {
	if n == nil {
		return 0
	}
	Reader{root: n}.leaves(Key{}, Key{}.last(0), func(n *node) bool {
		if n.kind == paged && n.page.Load() != nil {
			pages++
		}
		return true
	})
	return pages
}

// pagesOf makes a tree with a cache and so many different pages, and its content.
func pagesOf(pages, cached int) (*Tree, map[Key][]byte, *shelves) {
	stored, tr, want := new(shelves), New(), map[Key][]byte{}
	tr.CachePages(NewPageCache(stored, Key{}.last(0), uint64(cached)*ValueMax))
	for i := range pages {
		k := Key{Hi: 7, Lo: uint64(i)}
		want[k] = bytes.Repeat([]byte{byte(i), byte(i >> 8)}, ValueMax/2)
		tr.Put(k, want[k])
	}
	return tr, want, stored
}

func TestStoredPagesLeaveMemory(t *testing.T) {
	const pages, cached = 1000, 100
	tr, want, stored := pagesOf(pages, cached)
	s := tr.Snapshot()
	if n := tr.root.inMemory(); n != pages {
		t.Fatalf("%d pages are in memory before they are stored, want %d", n, pages)
	}
	stored.store(s, want)
	if n := tr.root.inMemory(); n > cached || n < cached/2 {
		t.Errorf("%d pages are in memory, want %d at most and half at least", n, cached)
	}
	if !equal(contents(tr.Reader()), want) {
		t.Error("pages changed on their way")
	}
	if n := tr.root.inMemory(); n > cached {
		t.Errorf("%d pages are in memory after all were read, want %d at most", n, cached)
	}
	if stored.reads > 2*pages/readAhead {
		t.Errorf("%d reads of the store for %d pages one after the other", stored.reads, pages)
	}
}

func TestTheNodesOfAbsentPagesCountAsMemory(t *testing.T) {
	const gib = 1 << 30
	for size, want := range map[uint64]int{gib / 2: 1024, gib: 1024, 11 * gib: 649, 1000 * gib: 64} {
		c := NewPageCache(nil, Key{}, gib)
		c.size.Store(size)
		if got := c.room() * ValueMax >> 20; got != want {
			t.Errorf("with a GiB of memory and %d MiB of files, %d MiB stay in memory, want %d", size>>20, got, want)
		}
	}
}

func TestPagesInUseStayInMemory(t *testing.T) {
	tier.Slow(t)
	const pages, cached = 1000, 100
	tr, want, stored := pagesOf(pages, cached)
	stored.store(tr.Snapshot(), want)
	favourite := Key{Hi: 7, Lo: 500}
	tr.Get(favourite)
	for i := range uint64(pages) {
		tr.Get(Key{Hi: 7, Lo: i})
		tr.Get(favourite)
	}
	reads := stored.reads
	if tr.Get(favourite); stored.reads != reads {
		t.Error("a page that is read all the time left memory")
	}
}

// A tree that is loaded from the store never has all pages in memory.
func TestLoadedPagesAreNotKept(t *testing.T) {
	_, want, stored := pagesOf(1000, 0)
	stored.states = append(stored.states, want)
	tr := New()
	tr.CachePages(NewPageCache(stored, Key{}.last(0), 100*ValueMax))
	for _, k := range slices.SortedFunc(maps.Keys(want), Key.Compare) {
		tr.PutStored(k, want[k])
		if n := tr.root.inMemory(); n > 100 {
			t.Fatalf("%d pages are in memory", n)
		}
	}
	tr.Put(Key{Hi: 7, Lo: 999}, []byte("changed at once")) // must not change the page that the cache has
	want[Key{Hi: 7, Lo: 999}] = []byte("changed at once")
	if tr.Root() != rebuilt(want, 1) || !equal(contents(tr.Reader()), want) {
		t.Error("the loaded tree differs")
	}
}

func TestAPageThatIsNotAsItWasIsLost(t *testing.T) {
	damage := map[string]func(*shelves, Key){
		"changed":    func(s *shelves, k Key) { s.states[0][k][9] ^= 1 },
		"shorter":    func(s *shelves, k Key) { s.states[0][k] = s.states[0][k][:4000] },
		"gone":       func(s *shelves, k Key) { delete(s.states[0], k) },
		"unreadable": func(s *shelves, _ Key) { s.err = errors.New("input/output error") },
	}
	for name, do := range damage {
		t.Run(name, func(t *testing.T) {
			tr, want, stored := pagesOf(10, 0)
			stored.store(tr.Snapshot(), want)
			k := Key{Hi: 7, Lo: 3}
			stored.states[0][k] = bytes.Clone(want[k])
			do(stored, k)
			stored.elsewhere = want
			if v, _ := tr.Get(k); !bytes.Equal(v, want[k]) {
				t.Error("the page from elsewhere differs")
			}
			tr.pages.admit(nil)
			stored.elsewhere = map[Key][]byte{k: want[Key{Hi: 7}]}
			defer func() {
				if lost, ok := recover().(*LostPageError); !ok || lost.Key != k {
					t.Errorf("recovered %v", lost)
				}
			}()
			v, _ := tr.Get(k)
			t.Errorf("read %d bytes", len(v))
		})
	}
}

// TestPagesLeaveMemoryWhileTheyAreRead reads, changes and stores at the same time. It is meant for the race detector.
func TestPagesLeaveMemoryWhileTheyAreRead(t *testing.T) {
	tier.Slow(t)
	tr, want, stored := pagesOf(100, 10)
	rnd := rand.New(rand.NewPCG(1, 2))
	var all sync.WaitGroup
	for range 5 {
		for range 30 {
			k := Key{Hi: 7, Lo: rnd.Uint64N(100)}
			want[k] = bytes.Repeat([]byte{byte(rnd.Uint32())}, ValueMax-rnd.IntN(40)/39)
			tr.Put(k, want[k])
		}
		s, then := tr.Snapshot(), maps.Clone(want)
		for range 2 {
			all.Go(func() {
				if !equal(contents(s.Reader()), then) {
					t.Error("a snapshot changed")
				}
			})
		}
		all.Go(func() { stored.store(s, then) })
	}
	all.Wait()
}

// Two goroutines may hash a page, of which one is slow: bfsd status hashes the newest state, and the worker a checkpoint. The page must not
// leave memory before its digest is known, and the slow one must not need it after that.
func TestAPageLeavesMemoryWhileItIsHashed(t *testing.T) {
	tr, want, stored := pagesOf(10, 0)
	n := tr.root.leaf(Key{Hi: 7, Lo: 3})
	n.state.Store(storing) // the slow one is about to write the digest
	s := tr.Snapshot()
	stored.store(s, want)
	if n.page.Load() == nil {
		t.Fatal("a page without a digest has left memory")
	}
	n.state.Store(unhashed) // the slow one is about to begin, and the other one ends
	var h hasher
	h.digest(n)
	s.pages.admit(nil)
	if n.page.Load() != nil {
		t.Fatal("the page is still in memory")
	}
	if h.compute(n) != n.digest {
		t.Error("the digests differ")
	}
}
