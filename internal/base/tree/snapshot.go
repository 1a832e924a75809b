package tree

import "sync/atomic"

// Snapshot is a frozen state. Its methods are safe on any goroutine, concurrently with the tree's writer.
type Snapshot struct {
	root  atomic.Pointer[node]
	pages *PageCache

	released atomic.Bool
	watched  atomic.Bool // see PageCache.watch
}

func newSnapshot(root *node, pages *PageCache) *Snapshot {
	s := &Snapshot{pages: pages}
	s.root.Store(root)
	return s
}

// top returns the root. A nil snapshot is the empty state.
func (s *Snapshot) top() *node {
	if s == nil {
		return nil
	}
	return s.root.Load()
}

// Reader returns a view for reading.
func (s *Snapshot) Reader() Reader { return Reader{root: s.root.Load(), pages: s.pages} }

// Fork returns a separate tree that begins with the snapshot's content. Neither tree may be rolled back to the other's later
// snapshots.
func (s *Snapshot) Fork() *Tree {
	t := New()
	t.pages, t.forked = s.pages, true
	t.Become(s)
	return t
}

// Root returns the digest of the content, hashing what changed since the last snapshot that was hashed.
func (s *Snapshot) Root() Digest {
	root := s.root.Load()
	s.pages.hashPages(root)
	return rootDigest(root)
}

// Release ends the use of the snapshot: it becomes empty, and memory that nothing else shares is freed.
func (s *Snapshot) Release() {
	s.released.Store(true)
	s.root.Store(nil)
}

// at returns the node with a digest on the way to a key; nil if there is none.
func (n *node) at(d Digest, place Key) *node {
	for n != nil && rootDigest(n) != d {
		if n.kind != inner {
			return nil
		}
		n = n.child(place.nibble(int(n.depth)))
	}
	return n
}
