package tree

import (
	"bytes"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"bfsd/internal/test/tier"
)

// table is pairs or records.
type table map[string][]byte

func (t table) put(key, value []byte) error {
	if delete(t, string(key)); value != nil {
		t[string(key)] = bytes.Clone(value)
	}
	return nil
}

func (t table) drop(from, to []byte) error {
	maps.DeleteFunc(t, func(k string, _ []byte) bool { return k >= string(from) && k <= string(to) })
	return nil
}

// shelf is a naive store with an index, which keeps two versions.
type shelf struct {
	pairs, records [2]table
	keys           map[*table][]string
	lastPair       []byte
	lastRecord     []byte
	peer           *Snapshot
	reads, mends   int
}

func newShelf() *shelf { return &shelf{pairs: [2]table{{}, {}}, records: [2]table{{}, {}}} }

func inOrder(last *[]byte, from, to []byte) {
	if bytes.Compare(from, *last) <= 0 {
		panic("the changes are not in order")
	}
	*last = bytes.Clone(to)
}

func (s *shelf) Put(k, v []byte) error  { inOrder(&s.lastPair, k, k); return s.pairs[0].put(k, v) }
func (s *shelf) Drop(a, b []byte) error { inOrder(&s.lastPair, a, b); return s.pairs[0].drop(a, b) }
func (s *shelf) PutRecord(k, v []byte) error {
	inOrder(&s.lastRecord, k, k)
	return s.records[0].put(k, v)
}

func (*shelf) Adopt([]byte, Run, int) (bool, error) { return false, nil }

func (s *shelf) DropRecords(a, b []byte) error {
	inOrder(&s.lastRecord, a, b)
	return s.records[0].drop(a, b)
}

func (s *shelf) scan(of *[2]table, version uint64, from, to []byte, yield func(key, value []byte) bool) (uint64, error) {
	s.reads++
	t := &of[version]
	if s.keys[t] == nil {
		s.keys[t] = slices.Sorted(maps.Keys(*t))
	}
	i, _ := slices.BinarySearch(s.keys[t], string(from))
	for _, k := range s.keys[t][i:] {
		if v := (*t)[k]; k > string(to) || v != nil && !yield([]byte(k), v) {
			break
		}
	}
	return 1 - version, nil
}

func (s *shelf) Records(version uint64, from, to []byte, yield func(key, value []byte) bool) (uint64, error) {
	return s.scan(&s.records, version, from, to, yield)
}

func (s *shelf) Small(version uint64, from, to []byte, yield func(key, value []byte) bool) (uint64, error) {
	return s.scan(&s.pairs, version, from, to, yield)
}

func (s *shelf) Pairs(version uint64, from, to Key, yield func(Key, []byte) bool) (uint64, error) {
	return s.Small(version, from.Append(nil), to.Append(nil), func(k, v []byte) bool { return yield(ParseKey(k), v) })
}

func (s *shelf) Mend(k Key, d Digest, _ error) ([]byte, bool) {
	if s.mends++; s.peer == nil {
		return nil, false
	}
	return nodeAt(s.peer, d, k.Append(nil)), false
}

func (s *shelf) cache(bytes uint64) *PageCache {
	c := NewPageCache(s, Key{Hi: 1<<63 - 1}.last(16), bytes)
	c.UseIndex(s)
	return c
}

func (s *shelf) store(t testing.TB, state, since *Snapshot) {
	t.Helper()
	s.pairs[1], s.records[1] = maps.Clone(s.pairs[0]), maps.Clone(s.records[0])
	s.lastPair, s.lastRecord = nil, nil
	next := &shelf{pairs: [2]table{maps.Clone(s.pairs[0])}, records: [2]table{maps.Clone(s.records[0])}}
	if s.keys == nil {
		s.keys = map[*table][]string{}
	}
	if err := state.Changes(since, true, next); err != nil {
		t.Fatal(err)
	}
	s.pairs[0], s.records[0] = next.pairs[0], next.records[0]
	clear(s.keys)
	state.Stored()
}

// scramble makes the same random changes to some trees.
func scramble(rng *rand.Rand, trees ...*Tree) {
	for range 1 + rng.IntN(30) {
		k := Key{Hi: uint64(rng.IntN(20)) << (rng.IntN(2) * 60), Lo: uint64(rng.IntN(600)) << (rng.IntN(8) / 7 * 50)}
		end, val := Key{k.Hi, k.Lo + uint64(rng.IntN(1<<rng.IntN(10)))}, make([]byte, []int{0, 9, 100, 700, 2030, 2031, ValueMax}[rng.IntN(7)])
		for i := range min(len(val), 2) {
			val[i] = byte(rng.IntN(2))
		}
		remove := rng.IntN(3) == 0
		if remove && rng.IntN(3) == 0 {
			k.Lo, end.Lo = uint64(rng.IntN(2)), ^uint64(0)
		}
		for _, t := range trees {
			if remove {
				t.DeleteRange(k, end)
			}
			for at := k; !remove && at.Lo <= end.Lo; at.Lo++ {
				t.Put(at, val)
			}
		}
	}
}

// wantStored fails unless a shelf has exactly the pairs and records of a state that is in memory, and a start finds them all.
func (s *shelf) wantStored(t *testing.T, want *Snapshot) {
	t.Helper()
	whole := newShelf()
	whole.store(t, want, nil)
	if !maps.EqualFunc(s.pairs[0], whole.pairs[0], bytes.Equal) || !maps.EqualFunc(s.records[0], whole.records[0], bytes.Equal) {
		t.Fatalf("%d pairs and %d records are stored, and not the %d and %d of the state", len(s.pairs[0]), len(s.records[0]), len(whole.pairs[0]), len(whole.records[0]))
	}
	opened, err := s.cache(0).Open(want.Stub())
	if err != nil {
		t.Fatal(err)
	}
	wantPairs(t, opened, whole.pairs[0])
	if k, err := opened.Check(0, want.Reader().Size()); err != nil {
		t.Fatal(k, err)
	}
}

func wantPairs(t *testing.T, s *Snapshot, want table) {
	t.Helper()
	got := table{}
	s.Reader().Scan(Key{}, Key{}.last(0), func(k Key, val []byte) bool { return got.put(k.Append(nil), val) == nil })
	if !maps.EqualFunc(got, want, bytes.Equal) {
		t.Fatalf("the state has %d pairs, and not the %d that it should", len(got), len(want))
	}
}

func TestATreeThatLeavesMemoryIsLikeOneThatStays(t *testing.T) {
	tier.Long(t)
	for seed := range uint64(tier.Stretch(2, 4)) {
		rng, disk, model, tree := rand.New(rand.NewPCG(seed, 0)), newShelf(), New(), New()
		tree.CachePages(disk.cache(seed % 2 << 18))
		var since *Snapshot
		for range 7 {
			scramble(rng, model, tree)
			state, before := tree.Snapshot(), disk.pairs[0]
			if state.Root() != model.Root() {
				t.Fatalf("seed %d: the roots differ", seed)
			}
			disk.store(t, state, since)
			disk.wantStored(t, model.Snapshot())
			if since != nil {
				wantPairs(t, since, before)
				since.Release()
			}
			since = state
		}
		if disk.mends > 0 {
			t.Fatalf("seed %d: %d nodes were missed", seed, disk.mends)
		}
	}
}

func TestWhatTheIndexHasLostIsFoundAndComesFromAPeer(t *testing.T) {
	for seed := range uint64(tier.Pick(6, 30)) {
		rng, disk, model := rand.New(rand.NewPCG(seed, 1)), newShelf(), New()
		for model.Reader().Len() < 200 {
			scramble(rng, model)
		}
		disk.peer = model.Snapshot()
		disk.store(t, disk.peer, nil)
		want := maps.Clone(disk.pairs[0])
		opened, err := disk.cache(0).Open(disk.peer.Stub())
		if err != nil {
			t.Fatal(err)
		}
		hurt := []table{disk.pairs[0], disk.records[0]}[seed%2]
		keys := slices.Sorted(maps.Keys(hurt))
		first := rng.IntN(len(keys))
		for _, k := range keys[first:min(len(keys), first+1+rng.IntN(20))] {
			if v := hurt[k]; len(v) == 0 || rng.IntN(2) == 0 {
				delete(hurt, k)
			} else {
				hurt[k] = bytes.Clone(v)
				hurt[k][rng.IntN(min(len(v), 35))] ^= 0x80
			}
		}
		var damage *DamageError
		if _, err := opened.Check(0, model.Reader().Size()); !errors.As(err, &damage) || damage.Records != (seed%2 == 1) {
			t.Fatalf("seed %d: the check says %v", seed, err)
		}
		wantPairs(t, opened, want)
	}
}

func TestATransferInStepsGoesOnWithAnotherState(t *testing.T) {
	tier.Long(t)
	errCut := errors.New("the link is cut")
	for seed := range uint64(tier.Stretch(1, 6)) {
		rng, disk, source, tree := rand.New(rand.NewPCG(seed, 2)), newShelf(), New(), New()
		tree.CachePages(disk.cache(0))
		var since *Snapshot
		step := func() {
			state := tree.Snapshot()
			disk.store(t, state, since)
			since = state
		}
		for round := range 8 {
			scramble(rng, source)
			state, turns := source.Snapshot(), rng.IntN(30)
			var asked []Digest
			err := tree.Converge(state.Root(), func(more []Digest) (nodes []Node, _ error) {
				if turns--; turns == 0 && round < 7 {
					return nil, errCut
				}
				asked = append(asked, more...)
				rng.Shuffle(len(asked), func(i, j int) { asked[i], asked[j] = asked[j], asked[i] })
				for ; len(nodes) < 40 && len(asked) > 0; asked = asked[1:] {
					encoding := nodeAt(state, asked[0], tree.Place(asked[0]))
					nodes = append(nodes, Node{asked[0], encoding})
				}
				return nodes, nil
			}, func(uint64) {}, func(int) error {
				if rng.IntN(8) == 0 {
					step()
				}
				return nil
			})
			if err == nil {
				step()
				disk.wantStored(t, state)
			} else if !errors.Is(err, errCut) {
				t.Fatalf("seed %d: %v", seed, err)
			}
		}
	}
}

func TestRemovingALargeFileReadsOnlyItsEdges(t *testing.T) {
	tier.Slow(t)
	disk, tree := newShelf(), New()
	tree.CachePages(disk.cache(0))
	for page := range uint64(100_000) {
		tree.Put(Key{Hi: 2, Lo: page}, make([]byte, 150))
	}
	tree.Put(Key{Hi: 3}, nil)
	since := tree.Snapshot()
	disk.store(t, since, nil)
	disk.reads = 0
	tree.DeleteRange(Key{Hi: 2, Lo: 1}, Key{Hi: 2, Lo: 1 << 60})
	disk.store(t, tree.Snapshot(), since)
	if disk.reads > 100 || len(disk.pairs[0]) != 2 || len(disk.records[0]) != 0 {
		t.Errorf("%d reads have left %d pairs and %d records", disk.reads, len(disk.pairs[0]), len(disk.records[0]))
	}
}

// A directory lies between larger files. After a look at one of them, a change needs no disk.
func TestAChangeDoesNotWaitForALoneSmallNeighbor(t *testing.T) {
	disk, whole := newShelf(), New()
	whole.Put(Key{}, make([]byte, ValueMax))
	whole.Put(Key{Hi: 1 << 63}, make([]byte, ValueMax))
	whole.Put(Key{Hi: 0x100}, []byte("directory"))
	whole.Put(Key{Hi: 0x101}, []byte("inode"))
	whole.Put(Key{Hi: 0x101, Lo: 1}, make([]byte, ValueMax))
	stored := whole.Snapshot()
	disk.store(t, stored, nil)
	cold, err := disk.cache(1 << 20).Open(stored.Stub())
	if err != nil {
		t.Fatal(err)
	}
	files := cold.Fork()
	files.Get(Key{Hi: 0x101})
	if !files.Try(func() { files.Put(Key{Hi: 0x101}, []byte("changed")) }) {
		t.Error("the change needs the disk")
	}
}
