package tree

import (
	"math/rand/v2"
	"slices"
	"testing"

	"bfsd/internal/test/tier"
)

// nodeAt returns the encoding of a node on the way to an encoded key; nil if the state lacks it.
func nodeAt(state *Snapshot, d Digest, place []byte) []byte {
	return slices.Concat(state.NodesAt([]Placed{{d, ParseKey(place)}}, nil)...)
}

// fetchFrom gives a tree a state's nodes, one at a time, in the order that pick chooses.
func fetchFrom(tr *Tree, state *Snapshot, pick func(n int) int) func(more []Digest) ([]Node, error) {
	var asked []Digest
	return func(more []Digest) ([]Node, error) {
		asked = append(asked, more...)
		i := pick(len(asked))
		d := asked[i]
		asked = slices.Delete(asked, i, i+1)
		return []Node{{d, nodeAt(state, d, tr.Place(d))}}, nil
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
		if err := restoreFrom(tr, peer.Root(), nodesOf(tr, peer.Snapshot(), new([]Placed))); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		if !equal(contents(tr.Reader()), contents(peer.Reader())) {
			t.Fatalf("seed %d: the content is not the peer's", seed)
		}
	}
}
