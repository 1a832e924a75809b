package tree

import (
	"encoding/binary"
	"slices"
)

// digests finds the places of the nodes below a root by their digests. It has no pointers, so the nodes may leave memory.
type digests struct {
	parents []slot
	kids    []uint64 // sorted: the first four bytes of a node's digest, then the index of its parent, and its digit there
}

const placeBits = 32

func headOf(d Digest) uint64 { return uint64(binary.BigEndian.Uint32(d[:])) << placeBits }

func newDigests(h *hasher, root *node) *digests {
	x := &digests{kids: make([]uint64, 0, min(root.count, root.size/leafMax*2)*9/8)}
	x.collect(h, root)
	slices.Sort(x.kids)
	return x
}

func (x *digests) collect(h *hasher, n *node) {
	if n == nil || n.kind != inner {
		return
	}
	parent := uint64(len(x.parents)) << 4
	x.parents = append(x.parents, n.slot())
	n.childDigests(h, func(digit int, d Digest) { x.kids = append(x.kids, headOf(d)|parent|uint64(digit)) })
	if n.depth < nibbles-1 {
		for _, kid := range n.children() {
			x.collect(h, kid)
		}
	}
}

// find returns the node with a digest; nil if there is none.
func (x *digests) find(root *node, d Digest) *node {
	head := headOf(d)
	for i, _ := slices.BinarySearch(x.kids, head); i < len(x.kids) && x.kids[i]-head < 1<<placeBits; i++ {
		at := x.kids[i] - head
		if n := root.at(d, x.parents[at>>4].child(int(at&15)).prefix); n != nil {
			return n
		}
	}
	return nil
}
