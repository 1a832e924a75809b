package tree

import (
	"crypto/sha256"

	"bfsd/internal/base/buffer"
)

// batchPages is how many pages are hashed together. They stay in the processor's cache meanwhile.
const batchPages = buffer.Least / ValueMax

// pageBatch hashes the leaves of several pages at once, which takes a half to a quarter of the time
// (PageCache.HashPagesWith). Only one goroutine may use it.
type pageBatch struct {
	cache *PageCache // may be nil
	// hashed gets the leaves in the order of add. The value is valid during the call.
	hashed func(n *node, value []byte, d Digest)

	leaves []*node        // whole pages that wait for flush
	heads  []byte         // of their encodings
	pages  *buffer.Buffer // has their values; nil while there are none
}

// add hashes a leaf with a value, now or by the next flush. It does not keep the value.
func (b *pageBatch) add(n *node, value []byte) {
	if len(value) != ValueMax || b.cache == nil || b.cache.sum == nil {
		b.flush()
		var encoding [nodeLenMax]byte
		b.hashed(n, value, sha256.Sum256(appendPair(append(encoding[:0], tagLeaf), n.key, value)))
		return
	}
	if b.pages == nil {
		b.pages = buffer.Get(batchPages * ValueMax)
	}
	copy(b.pages.B[len(b.leaves)*ValueMax:], value)
	b.leaves = append(b.leaves, n)
	b.heads = AppendPageHead(b.heads, n.key)
	if len(b.leaves) == batchPages {
		b.flush()
	}
}

// flush hashes the leaves that wait.
func (b *pageBatch) flush() {
	if b.pages == nil {
		return
	}
	pages := b.pages.B[:len(b.leaves)*ValueMax]
	for i, d := range b.cache.sum(b.heads, pages) {
		b.hashed(b.leaves[i], pages[i*ValueMax:][:ValueMax], d)
	}
	b.pages.Release()
	b.pages = nil
	b.leaves = b.leaves[:0]
	b.heads = b.heads[:0]
}

// hashPages caches the digests of the new pages below some nodes, so that a hasher finds them
// there. Written pages mostly come with their digests; those that the service has copied do not.
func (c *PageCache) hashPages(tops ...*node) {
	if c == nil || c.sum == nil {
		return
	}
	batch := pageBatch{cache: c, hashed: func(n *node, _ []byte, d Digest) { n.cacheDigest(d) }}
	batch.addUnhashed(tops)
	batch.flush()
}

func (b *pageBatch) addUnhashed(nodes []*node) {
	for _, n := range nodes {
		if n == nil || n.state.Load() == hashed {
			continue
		}
		if n.kind == inner {
			b.addUnhashed(n.children()[:])
			continue
		}
		page := n.page.Load() // nil also if another goroutine has hashed it, and it has left memory
		if page != nil && n.size == pairHead+ValueMax {
			b.add(n, page[:])
		}
	}
}
