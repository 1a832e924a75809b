package tree

import (
	"fmt"
	"slices"
)

// Tree is the current state. Only one goroutine may use it.
type Tree struct {
	root  *node
	epoch uint64 // only increases; nodes of any other epoch are copied before they change
	pairs []pair // scratch
	pages *PageCache

	access     *access
	forked     bool
	converging *converger         // see Shed
	asked      map[Digest]*wanted // see Place
	came       *node              // what Restores have brought into a Scratch
}

// New returns an empty tree.
func New() *Tree { return &Tree{epoch: 1} }

// CachePages makes the tree, and snapshots taken from here on, keep only some of the stored pages in memory.
func (t *Tree) CachePages(c *PageCache) { t.pages = c }

// Successor returns an empty tree that can replace this one: it may be rolled back to this one's snapshots.
func (t *Tree) Successor() *Tree { return &Tree{epoch: t.epoch + 1, pages: t.pages} }

// Reader returns a view for reading, valid until the next change.
func (t *Tree) Reader() Reader { return Reader{root: t.root, pages: t.pages, access: t.access} }

// Get returns the value of k. It aliases the tree and is valid until the next change.
func (t *Tree) Get(k Key) ([]byte, bool) { return t.Reader().Get(k) }

// Snapshot freezes the current state, in O(1).
func (t *Tree) Snapshot() *Snapshot {
	if t.pages != nil {
		t.pages.size.Store(t.Reader().Size())
		if t.pages.index != nil && !t.forked {
			t.pages.nodes.live.Store(t.root)
		}
	}
	s := newSnapshot(t.root, t.pages)
	t.epoch++
	return s
}

// Rollback returns to a snapshot of this tree, in O(1). The snapshot stays valid; it must not have been released.
func (t *Tree) Rollback(s *Snapshot) {
	root := s.root.Load()
	if s.released.Load() {
		panic("tree: rollback to a released snapshot")
	}
	if root != nil && root.epoch >= t.epoch { // taking a snapshot begins a later epoch, so its nodes are never the writer's
		panic(fmt.Sprintf("tree: rollback in epoch %d to a snapshot of epoch %d, which another tree took", t.epoch, root.epoch))
	}
	t.root = root
}

// Root returns the digest of the current content, hashing what changed.
func (t *Tree) Root() Digest { return rootDigest(t.root) }

// Put sets the value of k to a copy of val, which must not be longer than ValueMax.
func (t *Tree) Put(k Key, val []byte) {
	if len(val) > ValueMax {
		panic(fmt.Sprintf("tree: value of %d bytes, %d at most", len(val), ValueMax))
	}
	t.root = t.put(t.root, k, val)
}

// putPage is Put for a value of ValueMax bytes whose leaf has a known digest.
func (t *Tree) putPage(k Key, page []byte, digest Digest) *node {
	t.Put(k, page)
	n := t.root.leaf(k)
	if n.key != k || n.size != pairHead+ValueMax {
		panic(fmt.Sprintf("tree: a page of %d bytes, want %d", len(page), ValueMax))
	}
	n.digest = digest // nobody else sees the node before the next snapshot
	n.state.Store(hashed)
	return n
}

// SharePage is Put for a page that the tree has under another key. Pages never change in place, so
// both keys use the same memory.
func (t *Tree) SharePage(k Key, page *[ValueMax]byte) {
	t.Put(k, elsewhere[:])
	t.root.leaf(k).page.Store(page)
}

func (t *Tree) put(n *node, k Key, val []byte) *node {
	if n == nil {
		return newSingle(t.epoch, k, val)
	}
	switch n.kind {
	case single, paged:
		if n.key == k {
			return t.replaceSingle(n, val)
		}
		if size := n.size + pairSize(val); size <= leafMax {
			ps := [2]pair{{n.key, n.data}, {k, val}}
			if k.Compare(n.key) < 0 {
				ps[0], ps[1] = ps[1], ps[0]
			}
			return newBucket(t.epoch, ps[:], size)
		}
		return t.join(n, newSingle(t.epoch, k, val))
	case bucket:
		return t.putBucket(n, k, val)
	case inner:
	}
	depth := int(n.depth)
	if k.common(n.key) < depth {
		return t.join(n, newSingle(t.epoch, k, val))
	}
	old := t.access.children(n)[k.nibble(depth)]
	size, count := n.size, n.count
	if old != nil {
		size, count = size-old.size, count-old.count
	}
	kid := t.put(old, k, val)
	n = t.ownInner(n)
	n.children()[k.nibble(depth)] = kid
	n.size, n.count = size+kid.size, count+kid.count
	return t.canonical(n)
}

// join returns an inner node over two nodes whose keys differ above both, and which together are too large for a leaf.
func (t *Tree) join(a, b *node) *node {
	ka, kb := a.anyKey(), b.anyKey()
	n := newInner(t.epoch, ka, ka.common(kb))
	n.adopt(a)
	n.adopt(b)
	return n
}

// own reports whether the writer may change n in place. If so, it discards the cached digest.
func (t *Tree) own(n *node) bool {
	if n.epoch != t.epoch || n.stored.Load() { // a fork of a distrusted tree counts its epochs anew
		return false
	}
	n.state.Store(unhashed)
	return true
}

// ownInner returns n, or a copy of it, that the writer may change.
func (t *Tree) ownInner(n *node) *node {
	if t.own(n) {
		return n
	}
	allocate := newInner
	if t.pages != nil && t.pages.pins(n) {
		allocate = newPinnedInner
	}
	m := allocate(t.epoch, n.key, int(n.depth))
	*m.children(), m.size, m.count = *t.access.children(n), n.size, n.count // shared leaves, so that a page that a snapshot reads is in memory for both
	return m
}

func (t *Tree) replaceSingle(n *node, val []byte) *node {
	size := pairSize(val)
	if !t.own(n) || n.kind == paged || n.kind != kindOf(size) { // see SharePage
		return newSingle(t.epoch, n.key, val)
	}
	n.size = size
	if cap(n.data) < len(val) || cap(n.data) > 2*len(val)+64 {
		n.data = bytesFor(len(val))
	}
	n.data = append(n.data[:0], val...)
	return n
}

func (t *Tree) putBucket(n *node, k Key, val []byte) *node {
	at, found := seek(n.data, k)
	oldLen, count := 0, n.count+1
	if found {
		_, _, next := pairAt(n.data, at)
		oldLen, count = next-at, n.count
	}
	size := n.size - uint64(oldLen) + pairSize(val)
	if size > leafMax {
		return t.splitBucket(n, k, val)
	}
	if !t.own(n) || cap(n.data) < int(size) {
		data := bytesFor(int(size))
		data = append(data, n.data[:at]...)
		data = appendPair(data, k, val)
		data = append(data, n.data[at+oldLen:]...)
		return &node{kind: bucket, epoch: t.epoch, count: count, size: size, data: data}
	}
	newLen := int(pairSize(val))
	tail := n.data[at+oldLen:]
	n.data = n.data[:size]
	copy(n.data[at+newLen:], tail)
	appendPair(n.data[:at], k, val) // into the gap
	n.size, n.count = size, count
	return n
}

// splitBucket returns the nodes for a bucket's pairs and one more, which together are too large for a leaf.
func (t *Tree) splitBucket(n *node, k Key, val []byte) *node {
	ps := n.appendPairs(t.pairs[:0], t.Reader())
	at, found := slices.BinarySearchFunc(ps, k, func(p pair, k Key) int { return p.key.Compare(k) })
	if found {
		ps[at].val = val
	} else {
		ps = slices.Insert(ps, at, pair{k, val})
	}
	defer t.forget(ps)
	return build(t.epoch, ps)
}

// forget keeps the scratch slice for the next call, but not what it refers to.
func (t *Tree) forget(ps []pair) {
	clear(ps)
	t.pairs = ps[:0]
}

// canonical returns the canonical node for an inner node whose children have changed.
func (t *Tree) canonical(n *node) *node {
	if n.size <= leafMax {
		if n.count == 0 {
			return nil
		}
		ps := n.appendPairs(t.pairs[:0], t.Reader())
		defer t.forget(ps)
		if len(ps) > 1 {
			return newBucket(t.epoch, ps, n.size)
		}
	}
	var only *node
	for _, kid := range n.children() {
		if kid != nil {
			if only != nil {
				return n
			}
			only = kid
		}
	}
	return only
}
