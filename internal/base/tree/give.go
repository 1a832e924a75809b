package tree

import (
	"bytes"
	"crypto/sha256"
	"slices"

	"bfsd/internal/base/buffer"
)

// Placed names a node by its digest, and by a key on the way to it.
type Placed struct {
	Digest Digest
	Key    Key
}

// NodesAt returns the encodings of nodes, and leaves out those that the state lacks. They lie
// in room, as far as they fit. Pages come from the store in rows and stay out of memory, because a
// transfer needs each of them once.
func (s *Snapshot) NodesAt(asked []Placed, room []byte) [][]byte {
	g := giving{Reader: s.Reader(), room: room[:0]}
	s.pages.watch(s)
	nodes := make([]*node, 0, len(asked))
	for _, a := range asked {
		if n := g.root.at(a.Digest, a.Key); n != nil {
			nodes = append(nodes, n)
		} else if g.root == nil && a.Digest == emptyDigest() {
			return [][]byte{{tagLeaf}}
		}
	}
	g.read = make(map[*node][]byte, len(nodes))
	g.readAway(nodes)
	encodings := make([][]byte, len(nodes))
	for i, n := range nodes {
		encodings[i] = g.read[n]
		if encodings[i] == nil { // the usual way also looks in older versions, and repairs
			encodings[i] = n.appendEncoding(g.roomFor(n), g.Reader)
		}
	}
	return encodings
}

// giving is a NodesAt in progress.
type giving struct {
	Reader
	room []byte
	read map[*node][]byte // the encodings of leaves whose pages came from the store
}

func (g *giving) roomFor(n *node) []byte {
	size := n.encodedLen()
	if size > cap(g.room) {
		return make([]byte, 0, size)
	}
	b := g.room[:0:size]
	g.room = g.room[size:size]
	return b
}

func (g *giving) leaf(n *node, page []byte) []byte {
	return appendPair(append(g.roomFor(n), tagLeaf), n.key, page)
}

// readAway reads those pages that are not in memory.
func (g *giving) readAway(nodes []*node) {
	var whole, short []*node
	for _, n := range nodes {
		switch {
		case n.kind != paged || n.page.Load() != nil || !g.pages.streams(n.key):
		case n.size == pairHead+ValueMax:
			whole = append(whole, n)
		case g.pages.index != nil:
			short = append(short, n)
		}
	}
	byKey := func(a, b *node) int { return a.key.Compare(b.key) }
	slices.SortFunc(whole, byKey)
	slices.SortFunc(short, byKey)
	for len(whole) > 0 {
		whole = whole[g.readRow(whole):]
	}
	for len(short) > 0 {
		short = short[g.readShort(short):]
	}
}

// readRow reads the first whole pages, as far as they are consecutive. It returns their number.
func (g *giving) readRow(leaves []*node) int {
	first, count := leaves[0].key, 1
	for count < len(leaves) && leaves[count].key == (Key{first.Hi, first.Lo + uint64(count)}) {
		count++
	}
	pages, in := buffer.Make(max(count*ValueMax, buffer.Least))
	defer in.Release()
	for i, n := range leaves[:g.bypass(leaves[:count], pages)] {
		g.read[n] = g.leaf(n, pages[i*ValueMax:][:ValueMax])
	}
	return count
}

// passedMost is how many other pairs cost as much as a new search of the store.
const passedMost = 8

// readShort reads the first short pages, as far as they lie close together. It returns their number.
func (g *giving) readShort(leaves []*node) (count int) {
	next, passed := leaves[0].key.Append(nil), 0
	// Errors do not matter, because the digests tell.
	_, _ = g.pages.index.Small(0, bytes.Clone(next), leaves[len(leaves)-1].key.Append(nil), func(key, value []byte) bool {
		if !bytes.Equal(key, next) {
			passed++
			return passed < passedMost
		}
		n := leaves[count]
		if encoding := g.leaf(n, value); sha256.Sum256(encoding) == n.digest {
			g.read[n] = encoding
		}
		count++
		if count < len(leaves) {
			next, passed = leaves[count].key.Append(next[:0]), 0
		}
		return count < len(leaves)
	})
	g.pages.reads.Add(uint64(count))
	return max(count, 1)
}
