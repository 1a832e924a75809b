package tree

import (
	"crypto/sha256"
	"encoding/binary"
)

// Digest is the SHA-256 of a node's encoding.
type Digest = [sha256.Size]byte

// A node is encoded as
//
//	leaf:  0x01, then for each pair: key (16 bytes), value length (2 bytes, big-endian), value
//	inner: 0x02, depth (1 byte), the key's digits before depth then zeros (16 bytes), a bitmap of the children
//	       (2 bytes, big-endian, bit i for digit i), then each child's digest
//
// The empty tree is a leaf without pairs. The first byte distinguishes leaves from inner nodes.
const (
	tagLeaf  = 1
	tagInner = 2

	innerHead   = 1 + 1 + KeyLen + 2
	nodeLenMax  = 1 + pairHead + ValueMax
	innerLenMax = innerHead + 16*sha256.Size
)

func emptyDigest() Digest { return sha256.Sum256([]byte{tagLeaf}) }

func rootDigest(n *node) Digest {
	if n == nil {
		return emptyDigest()
	}
	if n.state.Load() == hashed {
		return n.digest // without clearing a buffer
	}
	var h hasher
	return h.compute(n)
}

// hasher computes digests of nodes with one buffer.
type hasher struct{ buf [nodeLenMax]byte }

// digest returns the digest of n, and hashes nodes below it whose digest is not cached. Several goroutines may hash the same
// nodes: each computes the digest, one stores it.
func (h *hasher) digest(n *node) Digest {
	if n.state.Load() == hashed {
		return n.digest
	}
	return h.compute(n)
}

// compute returns the digest of n, which was not cached a moment ago.
func (h *hasher) compute(n *node) Digest {
	if n.kind == inner {
		for _, kid := range n.children() {
			if kid != nil && kid.state.Load() != hashed {
				h.digest(kid)
			}
		}
	}
	encoding := h.buf[:0]
	if n.kind == paged {
		page := n.page.Load()
		if page == nil { // another goroutine has hashed it, and it has left memory since
			return n.digest
		}
		encoding = appendPair(append(encoding, tagLeaf), n.key, page[:n.size-pairHead])
	} else {
		encoding = n.appendEncoding(encoding, Reader{})
	}
	d := sha256.Sum256(encoding)
	n.cacheDigest(d)
	return d
}

// cacheDigest stores a node's digest, unless another goroutine does.
func (n *node) cacheDigest(d Digest) {
	if n.state.CompareAndSwap(unhashed, storing) {
		n.digest = d
		n.state.Store(hashed)
	}
}

// encodedLen returns the length of a node's encoding, for an inner node an upper bound.
func (n *node) encodedLen() int {
	if n.kind == inner {
		return innerLenMax // or less
	}
	return 1 + int(n.size)
}

func (n *node) appendEncoding(b []byte, r Reader) []byte {
	start := len(b)
	switch n.kind {
	case single, paged:
		return appendPair(append(b, tagLeaf), n.key, r.value(n, Key{n.key.Hi, ^uint64(0)}))
	case bucket:
		return append(append(b, tagLeaf), n.data...)
	case inner:
	}
	var present uint16
	b = n.key.Append(append(b, tagInner, n.depth))
	b = append(b, 0, 0)
	for i, kid := range n.children() {
		if kid == nil {
			continue
		}
		present |= 1 << i
		d := rootDigest(kid) // cached, unless another goroutine is about to store it
		b = append(b, d[:]...)
	}
	binary.BigEndian.PutUint16(b[start+innerHead-2:], present)
	return b
}

// Distrust discards all cached digests, so the next Root or Restore hashes all content again. This finds corrupted memory, and
// Restore repairs it. The cost depends on the number of nodes, not on their content. Snapshots are not affected.
func (t *Tree) Distrust() {
	t.root = t.root.withoutDigests()
}

// withoutDigests returns copies of the nodes over the same bytes. Their epoch is no writer's, so the writer copies them before it
// changes anything.
func (n *node) withoutDigests() *node {
	if n == nil {
		return nil
	}
	if n.kind != inner {
		m := &node{kind: n.kind, epoch: nobodys, size: n.size, count: n.count, key: n.key, data: n.data}
		if n.kind == paged {
			m.run.Store(n.run.Load())
			m.page.Store(n.page.Load())
		}
		if n.kind == paged && m.page.Load() == nil { // each read from the store compares the page with this digest
			m.digest = n.digest
			m.state.Store(hashed)
		}
		return m
	}
	kids := n.kids.Load()
	if !n.suffice(kids, allDigits) { // each read from the index compares it with its digest
		n.kids.Store(nil)
		return n
	}
	m := newInner(nobodys, n.key, int(n.depth))
	m.size, m.count = n.size, n.count
	for i, kid := range kids {
		m.children()[i] = kid.withoutDigests()
	}
	return m
}
