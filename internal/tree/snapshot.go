package tree

import (
	"sync"
	"sync/atomic"
)

// Snapshot is a frozen state. Its methods are safe on any goroutine, concurrently with the tree's writer.
type Snapshot struct {
	root  atomic.Pointer[node]
	pages *PageCache

	released atomic.Bool

	mu    sync.Mutex
	given map[Digest]*node // the parents that Node returned, by the digests of their children
	all   *index           // every node; nil until a digest is not in given
	h     *hasher          // for Node
}

// givenMax bounds Snapshot.given, whose entries take some 100 bytes.
const givenMax = 1 << 16

func newSnapshot(root *node, pages *PageCache) *Snapshot {
	s := &Snapshot{pages: pages}
	s.root.Store(root)
	return s
}

// Reader returns a view for reading.
func (s *Snapshot) Reader() Reader { return Reader{s.root.Load(), s.pages} }

// Fork returns a separate tree that begins with the snapshot's content. Neither tree may be rolled back to the other's later
// snapshots.
func (s *Snapshot) Fork() *Tree {
	t := New()
	t.pages = s.pages
	if t.root = s.root.Load(); t.root != nil {
		t.epoch = t.root.epoch + 1 // no node is newer than the root above it
	}
	return t
}

// Root returns the digest of the content, hashing what changed since the last snapshot that was hashed.
func (s *Snapshot) Root() Digest { return rootDigest(s.root.Load()) }

// Release ends the use of the snapshot: it becomes empty, and memory that nothing else shares is freed.
func (s *Snapshot) Release() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.released.Store(true)
	s.root.Store(nil)
	s.given, s.all, s.h = nil, nil, nil
}

// Node returns the encoding of the node with digest d; false if the snapshot has none. A peer that restores asks from the root
// downwards, so for a few changes it is enough to remember the children of nodes that were returned. A peer that asks for more, or asks
// several servers for different parts, makes each of them index the whole snapshot, at 9 bytes a node.
func (s *Snapshot) Node(d Digest) ([]byte, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	root := s.root.Load()
	if root == nil {
		return []byte{tagLeaf}, d == emptyDigest()
	}
	if s.h == nil {
		s.h = new(hasher)
	}
	n := s.lookup(s.h, root, d)
	if n == nil {
		return nil, false
	}
	if n.kind == inner && s.all == nil && len(s.given) < givenMax {
		n.childDigests(s.h, func(_ int, d Digest) { s.given[d] = n })
	}
	return n.appendEncoding(make([]byte, 0, n.encodedLen()), Reader{root, s.pages}), true
}

func (s *Snapshot) lookup(h *hasher, root *node, d Digest) *node {
	if s.given == nil {
		s.given = map[Digest]*node{}
	}
	if h.digest(root) == d {
		return root
	}
	if parent, ok := s.given[d]; ok {
		return parent.childWith(h, d)
	}
	if s.all == nil {
		s.all = newIndex(h, root)
		s.given = map[Digest]*node{}
	}
	return s.all.find(h, d)
}
