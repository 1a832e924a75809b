package tree

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// A summary stands for a page that may leave memory: its length (2 bytes, big-endian) and the digest of its leaf. With summaries, a
// tree begins without reading its pages.
const summaryLen = 2 + len(Digest{})

// elsewhere is the value that stands for a page of which only the summary is known.
var elsewhere [ValueMax]byte

// Summaries is Diff for the summaries of pages instead of the pairs.
func (s *Snapshot) Summaries(since *Snapshot, emit func(k Key, summary []byte) error) error {
	if s.pages == nil {
		return nil
	}
	d := differ{emit: emit, each: s.pages.summaries}
	return d.nodes(since.top(), s.root.Load())
}

func (c *PageCache) summaries(n *node, values bool, yield func(k Key, val []byte) bool) {
	var h hasher
	Reader{root: n, pages: c}.leaves(Key{}, Key{}.last(0), func(n *node) bool {
		if !c.covers(n) {
			return true
		}
		if !values {
			return yield(n.key, nil)
		}
		digest := h.digest(n)
		return yield(n.key, append(binary.BigEndian.AppendUint16(make([]byte, 0, summaryLen), uint16(n.size-pairHead)), digest[:]...))
	})
}

// PutSummary is Put for a pair of which only the summary is known. The page store must have its value.
func (t *Tree) PutSummary(k Key, summary []byte) error {
	if len(summary) != summaryLen {
		return fmt.Errorf("tree: the summary of a page has %d bytes, want %d", len(summary), summaryLen)
	}
	size := int(binary.BigEndian.Uint16(summary))
	if size > ValueMax || kindOf(pairHead+uint64(size)) != paged {
		return fmt.Errorf("tree: the summary of a page of %d bytes", size)
	}
	t.Put(k, elsewhere[:size])
	n := t.root.leaf(k)
	if !t.pages.covers(n) {
		return errors.New("tree: the summary of a page that must stay in memory")
	}
	n.page.Store(nil)
	n.storedAs(Digest(summary[2:]))
	t.pages.sent.Store(true)
	return nil
}

// KeyAt returns the first key of the leaf before which there are so many bytes of pairs at most; without pairs, the first key of all.
func (s *Snapshot) KeyAt(bytes uint64) Key {
	n := s.root.Load()
	if n == nil {
		return Key{}
	}
	for n.kind == inner {
		var next *node
		for _, kid := range n.children() {
			if kid == nil {
				continue
			}
			if next != nil {
				bytes -= next.size
			}
			if next = kid; bytes < kid.size {
				break
			}
		}
		n = next
	}
	return n.anyKey()
}

// Path returns the digests from the root to the leaf that may have a key.
func (s *Snapshot) Path(k Key) (path []Digest) {
	var h hasher
	n := s.root.Load()
	for n != nil {
		path = append(path, h.digest(n))
		if n.kind != inner {
			break
		}
		n = n.child(k.nibble(int(n.depth)))
	}
	return path
}
