package tree

import (
	"encoding/binary"
	"slices"
)

// index finds the nodes below a root by their digests. It has pointers to inner nodes alone: millions of pointers in the order of
// digests would cost each garbage collection as many cache misses.
type index struct {
	parents []*node
	kids    []uint64 // sorted: the first four bytes of a node's digest, then the place of its parent in parents
}

const placeBits = 32

func headOf(d Digest) uint64 { return uint64(binary.BigEndian.Uint32(d[:])) << placeBits }

func newIndex(h *hasher, root *node) *index {
	x := new(index)
	x.kids = make([]uint64, 0, x.collect(root))
	for place, parent := range x.parents {
		parent.childDigests(h, func(_ int, d Digest) { x.kids = append(x.kids, headOf(d)|uint64(place)) })
	}
	slices.Sort(x.kids)
	return x
}

// collect adds the inner nodes from n on, and returns how many nodes are below n.
func (x *index) collect(n *node) (below int) {
	if n.kind != inner {
		return 0
	}
	x.parents = append(x.parents, n)
	if n.depth == foldDepth {
		return int(n.count)
	}
	for _, kid := range n.children() {
		if kid != nil {
			below += 1 + x.collect(kid)
		}
	}
	return below
}

// find returns the node with a digest; nil if there is none.
func (x *index) find(h *hasher, d Digest) *node {
	head := headOf(d)
	for i, _ := slices.BinarySearch(x.kids, head); i < len(x.kids) && x.kids[i]-head < 1<<placeBits; i++ {
		if kid := x.parents[x.kids[i]-head].childWith(h, d); kid != nil {
			return kid
		}
	}
	return nil
}
