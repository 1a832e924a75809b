package tree

import (
	"encoding/binary"
	"slices"
	"sync/atomic"
)

const (
	// ValueMax is the largest value, in bytes: a page.
	ValueMax = 4096
	// leafMax bounds the encoded pairs of a leaf with more than one, in bytes. It is large enough that sixteen neighboring keys
	// with a hundred bytes each share a leaf; otherwise each would take a node of 112 bytes. It is small enough that searching a
	// leaf pair by pair, and hashing it after a change to one pair, stay cheap.
	leafMax = 2048
	// pairHead is the encoding of a pair without its value: key and length.
	pairHead = KeyLen + 2
	// PageMin is the length of the shortest value that may leave memory. Shorter ones may share a leaf.
	PageMin = leafMax - pairHead + 1
)

type kind uint8

const (
	single kind = iota // a leaf with one pair: key in key, value in data
	paged              // a leaf with one pair that is too large to share a leaf: value in page, or in the page store
	bucket             // a leaf with several: their encodings, sorted, in data
	inner              // children by the digit at depth; key holds the digits before it, then zeros
)

// The states of a node's cached digest.
const (
	unhashed uint32 = iota
	storing         // one goroutine is writing it
	hashed
)

// node is an inner node or a leaf. See the package comment for which of them exist.
type node struct {
	epoch  uint64 // in which it was made; only a writer in the same epoch may change it
	size   uint64 // bytes of the encoded pairs below
	count  uint64 // pairs below
	key    Key
	data   []byte
	kids   atomic.Pointer[[16]*node]      // nil: a leaf, or away; some may be unread (load.go)
	cache  *PageCache                     // set before the children first go away
	page   atomic.Pointer[[ValueMax]byte] // nil: it left memory (PageCache), after it was stored and hashed
	run    atomic.Pointer[keyedRun]       // has the page until it is stored; nil: none does
	digest Digest
	state  atomic.Uint32
	stored atomic.Bool // the page store has all pages below
	used   atomic.Bool // somebody read the page or the children since the cache last looked
	walk   uint16      // the last sweep that has visited it
	kind   kind
	depth  uint8
}

// nobodys is the epoch of nodes that no writer may change.
const nobodys = 0

// pair is a key and its value, which aliases the leaf it came from.
type pair struct {
	key Key
	val []byte
}

func pairSize(val []byte) uint64 { return pairHead + uint64(len(val)) }

func appendPair(b []byte, k Key, val []byte) []byte {
	b = k.Append(b)
	b = binary.BigEndian.AppendUint16(b, uint16(len(val)))
	return append(b, val...)
}

// pairAt returns the pair whose encoding begins at b[at] and the offset of the next.
func pairAt(b []byte, at int) (Key, []byte, int) {
	k := ParseKey(b[at:])
	n := int(binary.BigEndian.Uint16(b[at+KeyLen:]))
	at += pairHead
	return k, b[at : at+n : at+n], at + n
}

// seek returns the offset of the first pair whose key is not less than k, and whether it is k's.
func seek(b []byte, k Key) (at int, found bool) {
	for at < len(b) {
		hi := binary.BigEndian.Uint64(b[at:])
		if hi >= k.Hi {
			lo := binary.BigEndian.Uint64(b[at+8:])
			if hi > k.Hi || lo >= k.Lo {
				return at, hi == k.Hi && lo == k.Lo
			}
		}
		at += pairHead + int(binary.BigEndian.Uint16(b[at+KeyLen:]))
	}
	return at, false
}

// appendPairs appends the pairs of a leaf or of everything below an inner node, in order.
func (n *node) appendPairs(ps []pair, r Reader) []pair {
	switch n.kind {
	case single, paged:
		ps = append(ps, pair{n.key, r.value(n, n.key)})
	case bucket:
		for at := 0; at < len(n.data); {
			var p pair
			p.key, p.val, at = pairAt(n.data, at)
			ps = append(ps, p)
		}
	case inner:
		for _, kid := range r.access.children(n) {
			if kid != nil {
				ps = kid.appendPairs(ps, r)
			}
		}
	}
	return ps
}

// bytesFor returns an empty slice, never nil, with room for n bytes, or for a little more if the allocator rounds up.
func bytesFor(n int) []byte { return slices.Grow([]byte{}, n) }

// newSingle returns a leaf with one pair.
func newSingle(epoch uint64, k Key, val []byte) *node {
	size := pairSize(val)
	n := &node{kind: kindOf(size), epoch: epoch, key: k, count: 1, size: size}
	if n.kind == paged {
		if &val[0] != &elsewhere[0] {
			n.page.Store(newPage(val))
		}
		return n
	}
	n.data = append([]byte{}, val...) // not bytesFor, which would clear it first
	return n
}

// kindOf returns the kind of a leaf with one pair of so many bytes.
func kindOf(size uint64) kind {
	if size > leafMax {
		return paged
	}
	return single
}

func newPage(val []byte) *[ValueMax]byte {
	if len(val) == ValueMax {
		return (*[ValueMax]byte)(append([]byte{}, val...))
	}
	page := new([ValueMax]byte)
	copy(page[:], val)
	return page
}

// leaf returns the only leaf that may have k; nil if there is none.
func (n *node) leaf(k Key) *node { return Reader{root: n}.leaf(k) }

func (r Reader) leaf(k Key) *node {
	n := r.root
	for n != nil && n.kind == inner {
		digit := k.nibble(int(n.depth))
		if !n.suffice(n.kids.Load(), digit) && !n.slot().has(k) {
			return nil
		}
		n = r.child(n, digit) // k may differ from n's prefix, but then it differs from every key below too
	}
	return n
}

// resident reports whether a leaf is below a node, as far as that is in memory.
func (n *node) resident(leaf *node) bool { return n.residentAt(leaf.key, nibbles) == leaf }

// residentAt returns the leaf on the way to a key, or the first inner node with so many digits. It
// returns nil if that is not in memory.
func (n *node) residentAt(k Key, digits int) *node {
	for n != nil && n.kind == inner && int(n.depth) < digits {
		kids := n.kids.Load()
		if kids == nil {
			return nil
		}
		n = kids[k.nibble(int(n.depth))]
	}
	return n
}

// newInner returns an inner node without children.
func newInner(epoch uint64, k Key, depth int) *node {
	n := &node{kind: inner, epoch: epoch, key: k.first(depth), depth: uint8(depth)}
	n.kids.Store(new([16]*node)) // apart from the node, which may outlive it
	return n
}

// newPinnedInner is newInner in one allocation, for a node whose children never leave memory
// (PageCache.pins). Most nodes that a small change copies are such.
func newPinnedInner(epoch uint64, k Key, depth int) *node {
	both := &struct {
		node
		array [16]*node
	}{node: node{kind: inner, epoch: epoch, key: k.first(depth), depth: uint8(depth)}}
	both.kids.Store(&both.array)
	return &both.node
}

// children returns the children of an inner node, which it reads if they are away.
func (n *node) children() *[16]*node { return (*access)(nil).children(n) }

// child returns the child of an inner node at a digit, as children does; nil if there is none.
func (n *node) child(digit int) *node { return n.children()[digit] }

// storedAs marks a new node whose pairs are in the store.
func (n *node) storedAs(d Digest) {
	n.digest = d
	n.state.Store(hashed)
	n.stored.Store(true)
	n.epoch = nobodys // the writer must not change it in place
}

// adopt makes kid the child at its digit, which must be free.
func (n *node) adopt(kid *node) {
	n.children()[kid.anyKey().nibble(int(n.depth))] = kid
	n.size += kid.size
	n.count += kid.count
}

// anyKey returns a key that begins with all digits that the keys below share.
func (n *node) anyKey() Key {
	if n.kind == bucket {
		return ParseKey(n.data)
	}
	return n.key
}

// build makes the canonical nodes for sorted pairs, of which there must be at least one. It copies their values.
func build(epoch uint64, ps []pair) *node {
	if len(ps) == 1 {
		return newSingle(epoch, ps[0].key, ps[0].val)
	}
	size := uint64(0)
	for _, p := range ps {
		size += pairSize(p.val)
	}
	if size <= leafMax {
		return newBucket(epoch, ps, size)
	}
	depth := ps[0].key.common(ps[len(ps)-1].key)
	n := newInner(epoch, ps[0].key, depth)
	for len(ps) > 0 {
		digit, end := ps[0].key.nibble(depth), 1
		for end < len(ps) && ps[end].key.nibble(depth) == digit {
			end++
		}
		n.adopt(build(epoch, ps[:end]))
		ps = ps[end:]
	}
	return n
}

func newBucket(epoch uint64, ps []pair, size uint64) *node {
	n := &node{kind: bucket, epoch: epoch, count: uint64(len(ps)), size: size, data: bytesFor(int(size))}
	for _, p := range ps {
		n.data = appendPair(n.data, p.key, p.val)
	}
	return n
}

// bounds returns two keys between which the tree has a node's keys, and no others.
func (n *node) bounds() (first, last Key) {
	switch n.kind {
	case inner:
		return n.key, n.key.last(int(n.depth))
	case bucket:
		for at := 0; at < len(n.data); {
			last, _, at = pairAt(n.data, at)
		}
		return n.anyKey(), last
	case single, paged:
	}
	return n.key, n.key
}
