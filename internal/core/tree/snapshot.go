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
	watched  atomic.Bool // see PageCache.watch

	mu    sync.Mutex
	given map[uint64]Key // the places of the children of the nodes that Node returned, by the heads of their digests
	all   *digests       // every node; nil until a digest is not in given
	h     *hasher        // for Node
}

// givenMax bounds Snapshot.given, whose entries take some 60 bytes.
const givenMax = 1 << 16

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
	if s.mu.TryLock() { // else Node may be reading the whole index, and the next checkpoint must not wait for that
		s.given, s.all, s.h = nil, nil, nil
		s.mu.Unlock()
	}
}

// NodeAt returns the encoding of the node with digest d, if it is on the way to a key.
func (s *Snapshot) NodeAt(d Digest, place Key) ([]byte, bool) {
	r := s.Reader()
	if r.root == nil {
		return []byte{tagLeaf}, d == emptyDigest()
	}
	s.pages.watch(s)
	return r.encode(r.root.at(d, place))
}

func (r Reader) encode(n *node) ([]byte, bool) {
	if n == nil {
		return nil, false
	}
	return n.appendEncoding(make([]byte, 0, n.encodedLen()), r), true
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

// Node is NodeAt for peers that name no places. A peer that restores asks from the root downwards, so for a few changes it is enough to
// remember the children of nodes that were returned. A peer that asks for more, or asks several servers for different parts, makes each of
// them index the whole snapshot, at 10 bytes a node.
func (s *Snapshot) Node(d Digest) ([]byte, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.Reader()
	if r.root == nil {
		return []byte{tagLeaf}, d == emptyDigest()
	}
	if s.h == nil {
		s.h, s.given = new(hasher), map[uint64]Key{}
	}
	s.pages.watch(s)
	n := s.lookup(r.root, d)
	if n != nil && n.kind == inner && s.all == nil && len(s.given) < givenMax {
		n.childDigests(s.h, func(digit int, d Digest) { s.given[headOf(d)] = n.slot().child(digit).prefix })
	}
	return r.encode(n)
}

func (s *Snapshot) lookup(root *node, d Digest) *node {
	if n := root.at(d, s.given[headOf(d)]); n != nil {
		return n
	}
	if s.all == nil {
		s.all, s.given = newDigests(s.h, root), nil
	}
	return s.all.find(root, d)
}
