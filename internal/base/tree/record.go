package tree

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
)

// The index has a record for each inner node of a stored state, so any stored subtree may leave memory. A record is a bitmap of the children
// (2 bytes, as in the node's encoding), and a stub for each:
//
//	stubPage   digest                              a whole page, whose key is its slot's
//	stubPaged  digest  size  key                   any other page
//	stubSmall  digest  size  count                 any other leaf; its pairs are those of its slot
//	stubInner  digest  size  count  key  depth
//
// Sizes and counts are varints. The digests are compared with the parent's before anything uses them.
const (
	stubPage = iota
	stubPaged
	stubSmall
	stubInner
)

// slot is the keys that begin with some digits.
type slot struct {
	prefix Key
	digits int
}

func (s slot) last() Key            { return s.prefix.last(s.digits) }
func (s slot) has(k Key) bool       { return k.first(s.digits) == s.prefix }
func (s slot) child(digit int) slot { return slot{s.prefix.child(s.digits, digit), s.digits + 1} }

// within reports whether all keys of a slot are from lo to hi, both included.
func (s slot) within(lo, hi Key) bool { return lo.Compare(s.prefix) <= 0 && s.last().Compare(hi) <= 0 }

// digitsIn returns the first and last child with keys from lo to hi; from > to if there is none.
func (s slot) digitsIn(lo, hi Key) (from, to int) {
	last := s.last()
	if last.Compare(lo) < 0 || s.prefix.Compare(hi) > 0 {
		return 0, -1
	}
	if lo.Compare(s.prefix) > 0 {
		from = lo.nibble(s.digits)
	}
	if hi.Compare(last) < 0 {
		return from, hi.nibble(s.digits)
	}
	return from, 15
}

// slot returns the keys below an inner node.
func (n *node) slot() slot { return slot{n.key, int(n.depth)} }

// recordKey is the key of the record of the inner node that has a slot. Records sort as a walk finishes with their nodes, so those of a subtree are
// a range, which begins at firstRecord.
func (s slot) recordKey() []byte { return append(s.last().Append(nil), byte(nibbles-s.digits)) }

func (s slot) firstRecord() []byte { return append(s.prefix.Append(nil), 0) }

func (n *node) appendStub(b []byte, in slot, h *hasher) []byte {
	d := h.digest(n)
	head := func(tag byte) []byte { return binary.AppendUvarint(append(append(b, tag), d[:]...), n.size) }
	switch {
	case n.kind == inner:
		return append(n.key.Append(binary.AppendUvarint(head(stubInner), n.count)), n.depth)
	case n.kind != paged:
		return binary.AppendUvarint(head(stubSmall), n.count)
	case n.size == pairHead+ValueMax && in.digits == nibbles:
		return append(append(b, stubPage), d[:]...)
	}
	return n.key.Append(head(stubPaged))
}

func (n *node) appendRecord(b []byte, h *hasher) []byte {
	start, present := len(b), uint16(0)
	b = append(b, 0, 0)
	for i, kid := range n.children() {
		if kid != nil {
			present |= 1 << i
			b = kid.appendStub(b, n.slot().child(i), h)
		}
	}
	binary.BigEndian.PutUint16(b[start:], present)
	return b
}

var errRecord = errors.New("the record of a node is malformed, or belongs to another state")

// stubs reads stubs. After an error it gives zeros.
type stubs struct {
	rest []byte
	bad  bool
}

func (s *stubs) bytes(n int) (b []byte) {
	if len(s.rest) < n {
		s.bad = true
		return make([]byte, n)
	}
	b, s.rest = s.rest[:n], s.rest[n:]
	return b
}

func (s *stubs) number() uint64 {
	v, n := binary.Uvarint(s.rest)
	s.rest, s.bad = s.rest[max(n, 0):], s.bad || n <= 0 || v == 0
	return v
}

// next returns the node of a stub. A small leaf still lacks its pairs.
func (s *stubs) next(in slot, c *PageCache) *node {
	n, tag := &node{kind: paged, key: in.prefix, count: 1, size: pairHead + ValueMax}, s.bytes(1)[0]
	n.storedAs(Digest(s.bytes(sha256.Size)))
	var ok bool
	switch tag {
	case stubPage:
		ok = in.digits == nibbles
	case stubPaged:
		n.size, n.key = s.number(), ParseKey(s.bytes(KeyLen))
		ok = n.size > leafMax && n.size <= pairHead+ValueMax
	case stubSmall:
		n.kind, n.size, n.count = bucket, s.number(), s.number()
		ok = n.size <= leafMax && n.count <= n.size/pairHead
	case stubInner:
		n.kind, n.size, n.count, n.key, n.depth, n.cache = inner, s.number(), s.number(), ParseKey(s.bytes(KeyLen)), s.bytes(1)[0], c
		ok = n.size > leafMax && int(n.depth) >= in.digits && n.depth < nibbles && n.key == n.key.first(int(n.depth))
	}
	s.bad = s.bad || !ok || !in.has(n.key)
	return n
}

// parseRecord returns the children of an inner node and their totals, or zeros if a record has
// other digests. Small leaves still lack their pairs.
func (c *PageCache) parseRecord(n *node, record []byte) (_ *[16]*node, size, count uint64) {
	s, kids := stubs{rest: record}, new([16]*node)
	present := s.bytes(2)
	encoding := append(n.key.Append(append(make([]byte, 0, innerLenMax), tagInner, n.depth)), present...)
	for i := range kids {
		if binary.BigEndian.Uint16(present)&(1<<i) != 0 {
			kid := s.next(n.slot().child(i), c)
			kids[i], size, count, encoding = kid, size+kid.size, count+kid.count, append(encoding, kid.digest[:]...)
		}
	}
	if s.bad || len(s.rest) > 0 || sha256.Sum256(encoding) != n.digest {
		return nil, 0, 0
	}
	return kids, size, count
}

// lacksPairs reports whether a node is a small leaf from a stub that fill has not completed.
func (n *node) lacksPairs() bool { return n != nil && n.kind == bucket && n.data == nil }

// fill gives a small leaf its pairs, if an encoding is its own.
func (n *node) fill(encoding []byte) bool {
	if uint64(len(encoding)) != 1+n.size || encoding[0] != tagLeaf || sha256.Sum256(encoding) != n.digest {
		return false
	}
	leaf, err := parseLeaf(nobodys, encoding[1:], slot{})
	if err != nil || leaf.count != n.count {
		return false
	}
	n.kind, n.key, n.data = leaf.kind, leaf.key, leaf.data
	return true
}

// Stub returns what Open needs to find the state in the index.
func (s *Snapshot) Stub() []byte {
	root := s.root.Load()
	if root == nil {
		return []byte{}
	}
	return root.appendStub(nil, slot{}, new(hasher))
}
