package tree

import (
	"bytes"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"bfsd/internal/test/tier"
)

// fetchFrom gives a state's nodes, one at a time, in the order that pick chooses.
func fetchFrom(state *Snapshot, pick func(n int) int) func(more []Digest) ([]Node, error) {
	var asked []Digest
	return func(more []Digest) ([]Node, error) {
		asked = append(asked, more...)
		i := pick(len(asked))
		d := asked[i]
		asked = slices.Delete(asked, i, i+1)
		n, _ := state.Node(d)
		return []Node{{d, n}}, nil
	}
}

// A tree and its peer go their own ways after a state that was stored. The changes that a restore tells make the stored pairs those of
// the peer.
func TestTheChangesOfARestoreLeadToItsState(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		change := func(tr *Tree) {
			for range rapid.IntRange(0, 8).Draw(t, "changes") {
				k, v, n := keys().Draw(t, "key"), values().Draw(t, "value").bytes(), rapid.Uint64Range(1, 40).Draw(t, "n")
				if known := slices.SortedFunc(maps.Keys(contents(tr.Reader())), Key.Compare); len(known) > 0 && rapid.Bool().Draw(t, "known") {
					k = rapid.SampledFrom(known).Draw(t, "which")
				}
				if rapid.IntRange(0, 2).Draw(t, "kind") == 0 {
					tr.DeleteRange(k, Key{k.Hi, k.Lo + n})
					continue
				}
				for i := range n {
					tr.Put(Key{k.Hi, k.Lo + i}, v)
				}
			}
		}
		tr := New()
		change(tr)
		since := tr.Snapshot()
		since.Root()
		stored, peer := contents(since.Reader()), since.Fork()
		change(tr)
		change(peer)
		state := peer.Snapshot()
		var last *Key
		err := tr.RestoreSince(since, state.Root(), fetchFrom(state, func(n int) int { return rapid.IntRange(0, n-1).Draw(t, "next") }),
			func(uint64) {}, func(k Key, val []byte) error {
				if _, had := stored[k]; last != nil && last.Compare(k) >= 0 || val == nil && !had {
					t.Fatalf("%x comes out of order, or is removed although it is not there", k)
				}
				if last, stored[k] = &k, bytes.Clone(val); val == nil {
					delete(stored, k)
				}
				return nil
			})
		if err != nil {
			t.Fatal(err)
		}
		if !equal(stored, contents(state.Reader())) || tr.Root() != state.Root() {
			t.Fatal("the stored pairs or the tree differ from the peer's")
		}
	})
}

func TestARestoreCostsAsMuchAsItsChanges(t *testing.T) {
	tier.Slow(t)
	const pages, changed = 5000, 300
	tr, want, stored := pagesOf(pages, 0)
	peer, _, _ := pagesOf(pages, pages)
	since := tr.Snapshot()
	stored.store(since, want)
	for i := range uint64(changed) {
		peer.Put(Key{Hi: 7, Lo: i * 13}, bytes.Repeat([]byte{1, 2, 3, 4}, ValueMax/4))
	}
	state, told := peer.Snapshot(), 0
	err := tr.RestoreSince(since, state.Root(), fetchFrom(state, func(int) int { return 0 }), func(uint64) {}, func(Key, []byte) error {
		told++
		return nil
	})
	if err != nil || told != changed || stored.reads > 0 || tr.root.inMemory() > 0 {
		t.Errorf("for %d changed pages %d were told, %d read, and %d are in memory: %v", changed, told, stored.reads, tr.root.inMemory(), err)
	}
}

// One bit of a key flips in memory, in any kind of node, and the peer has moved on since.
func TestRestoreRepairsACorruptedKey(t *testing.T) {
	tier.Slow(t)
	for seed := range uint64(300) {
		rnd := rand.New(rand.NewPCG(seed, 1))
		tr, peer, all := New(), New(), make([]Key, 40)
		for i := range all {
			all[i] = Key{rnd.Uint64N(20), rnd.Uint64N(40)}
			val := make([]byte, []int{10, 72, 300, 900, ValueMax}[rnd.IntN(5)])
			tr.Put(all[i], val)
			if rnd.IntN(3) > 0 {
				peer.Put(all[i], val)
			}
		}
		n := tr.root
		for n.kind == inner && rnd.IntN(5) > 0 {
			n = n.child(all[0].nibble(int(n.depth)))
		}
		if n.kind == bucket {
			at, _ := seek(n.data, all[0])
			n.data[at+rnd.IntN(KeyLen)] ^= 1 << rnd.IntN(8)
		} else {
			n.key.Hi ^= 1 << rnd.IntN(12)
		}
		tr.Distrust()
		if err := restoreFrom(tr, peer.Root(), nodesOf(peer.Snapshot(), new([]Digest))); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		if !equal(contents(tr.Reader()), contents(peer.Reader())) {
			t.Fatalf("seed %d: the content is not the peer's", seed)
		}
	}
}
