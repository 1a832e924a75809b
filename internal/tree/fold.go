package tree

// A large file that has left memory would leave a leaf behind for each page, and the garbage collector would visit millions of them in
// each collection (BenchmarkCollection). So an inner node over sixteen full pages that have all left memory is folded: it drops its leaves,
// and keeps their digests in data. Folding changes neither content nor digests, so any goroutine may fold or unfold a frozen node.

// foldDepth is the depth of the inner nodes that may be folded: their children differ in the last digit alone.
const foldDepth = nibbles - 1

// children returns the children of an inner node, which it reads if they are away. A folded node makes new leaves for the caller, and stays folded.
func (n *node) children() *[16]*node {
	kids := n.kids.Load()
	if kids == nil && n.cache == nil {
		return n.makeLeaves()
	}
	if !n.used.Load() {
		n.used.Store(true)
	}
	if kids == nil {
		return n.cache.load(n)
	}
	return kids
}

func (n *node) makeLeaves() *[16]*node {
	kids := new([16]*node)
	for i := range kids {
		kids[i] = n.makeLeaf(i)
	}
	return kids
}

// child returns the child of an inner node at a digit, as children does; nil if there is none.
func (n *node) child(digit int) *node {
	if n.kids.Load() == nil && n.cache == nil {
		return n.makeLeaf(digit)
	}
	return n.children()[digit]
}

func (n *node) makeLeaf(digit int) *node {
	leaf := &node{kind: paged, key: n.key.child(foldDepth, digit), count: 1, size: pairHead + ValueMax}
	leaf.storedAs(n.foldedDigest(digit))
	return leaf
}

func (n *node) foldedDigest(digit int) Digest { return Digest(n.data[digit*len(Digest{}):]) }

// childDigests calls yield for the digit and digest of each child of an inner node. It makes no leaves.
func (n *node) childDigests(h *hasher, yield func(digit int, d Digest)) {
	kids := n.kids.Load()
	if kids == nil && n.cache != nil {
		kids = n.children()
	}
	for i := range 16 {
		if kids == nil {
			yield(i, n.foldedDigest(i))
		} else if kids[i] != nil {
			yield(i, h.digest(kids[i]))
		}
	}
}

// storedAs marks a new node whose pages are in the page store.
func (n *node) storedAs(d Digest) {
	n.digest = d
	n.state.Store(hashed)
	n.stored.Store(true)
	n.epoch = nobodys // the writer must not change it in place
}

// group returns the inner node at foldDepth above a key; nil if there is none.
func (n *node) group(k Key) *node {
	for n != nil && n.kind == inner {
		if !n.slot().has(k) {
			break
		}
		if n.depth == foldDepth {
			return n
		}
		n = n.child(k.nibble(int(n.depth)))
	}
	return nil
}

// foldable returns the children of a node if it may be folded once no writer changes it; otherwise nil.
func (n *node) foldable() *[16]*node {
	if n == nil || n.depth != foldDepth {
		return nil
	}
	kids := n.kids.Load()
	if kids == nil {
		return nil
	}
	for i := len(kids) - 1; i >= 0; i-- { // pages mostly leave in ascending order
		if kid := kids[i]; kid == nil || kid.kind != paged || kid.size != pairHead+ValueMax || kid.page.Load() != nil {
			return nil
		}
	}
	return kids
}

// fold folds a node that no writer changes, if it may be folded. A page that returns at the same time is lost to the tree, and is read again.
func (c *PageCache) fold(n *node) {
	kids := n.foldable()
	if kids == nil || c != nil && c.index != nil { // the whole node may leave then
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if n.data == nil { // later folds keep it, because readers use it without the lock
		digests := make([]byte, 0, len(kids)*len(Digest{}))
		for _, kid := range kids {
			digests = append(digests, kid.digest[:]...) // a page is hashed before it leaves
		}
		n.data = digests
	}
	n.kids.Store(nil)
}

// unfold returns the children of an inner node, which keeps them.
func (n *node) unfold() *[16]*node {
	if n.kids.Load() == nil && n.cache == nil {
		n.kids.CompareAndSwap(nil, n.makeLeaves())
	}
	return n.children()
}

// home returns the leaf that keeps the page of a key in memory for the tree, for which it unfolds a node. Like leaf, it may return another
// key's leaf, or nil.
func (n *node) home(k Key) *node {
	group := n.group(k)
	if group == nil {
		return n.leaf(k)
	}
	return group.unfold()[k.nibble(foldDepth)]
}

// resolve returns the home of a leaf's page, and the page if it is in memory. The leaf may be one that children made.
func (r Reader) resolve(n *node) (*node, *[ValueMax]byte) {
	if page := n.page.Load(); page != nil {
		return n, page
	}
	if r.pages != nil && r.pages.index != nil { // nothing is folded
		return n, nil
	}
	if home := r.root.home(n.key); n.sameDigest(home) {
		n = home
	}
	return n, n.page.Load()
}
