package tree

import (
	"slices"
	"sync"
	"sync/atomic"
	"weak"
)

// Nodes leave memory by a walk over the states that are in use, not by a list: a list would keep replaced nodes alive, with all pages below them.
// The walk comes when the nodes may have grown by a quarter of their room, so its cost for each node that arrives is constant.

const (
	// driftLeast is how many bytes of nodes may arrive before a walk finds out how many of them have
	// only replaced others. Until then they take memory from pages.
	driftLeast = 512 << 20
	// walkMost is how many nodes or pages a caller visits itself, in some 20 ms. See WalkApart.
	walkMost = 1 << 19
	// sweepSlack is by how much a reader may exceed the room, so that it can finish with a path however small that is.
	sweepSlack = 1 << 20
	// The bytes that the allocator gives for a node, and for the array of its children.
	nodeSize, arraySize = 144, 128
)

// nodeRoom bounds the memory of the nodes that the index has.
type nodeRoom struct {
	taken atomic.Int64         // at the last walk, and what has arrived since
	found atomic.Int64         // at the last walk
	live  atomic.Pointer[node] // the root of the writer's last snapshot

	walking sync.Mutex // held during a walk, which waits for no disk
	walk    uint16     // the number of the last one; 0 is that of new nodes

	mu     sync.Mutex
	states []weak.Pointer[Snapshot]
}

// nodeLimit is how many bytes those nodes may take.
func (c *PageCache) nodeLimit() int64 { return c.limit.Load() * ValueMax / 2 }

// WalkApart keeps long walks from pausing readers and checkpoints: start runs one on another
// goroutine. It comes before any use of the cache.
func (c *PageCache) WalkApart(start func(walk func())) { c.apart = start }

// run runs or starts a walk over about so many nodes.
func (c *PageCache) run(nodes int64, walk func()) {
	if nodes > walkMost && c.apart != nil {
		c.apart(walk)
		return
	}
	walk()
}

// watch makes walks include a state, until it is released.
func (c *PageCache) watch(s *Snapshot) {
	if c == nil || c.index == nil || s.watched.Swap(true) {
		return
	}
	c.nodes.mu.Lock()
	defer c.nodes.mu.Unlock()
	c.nodes.states = append(slices.DeleteFunc(c.nodes.states, func(p weak.Pointer[Snapshot]) bool {
		old := p.Value()
		return old == nil || old.released.Load()
	}), weak.Make(s))
}

// ownBytes returns the memory of a node without its children and its page.
func (n *node) ownBytes() int64 { return nodeSize + int64(cap(n.data)) }

// bytesOf returns the memory of some children, without theirs.
func bytesOf(kids *[16]*node) int64 {
	if kids == nil {
		return 0
	}
	bytes := int64(arraySize)
	for _, kid := range kids {
		if kid != nil && kid != unread {
			bytes += kid.ownBytes()
		}
	}
	return bytes
}

// pins reports whether a node's children must all be in memory. Readers that cannot wait for a disk
// need the first pair, and those after the key last.
func (c *PageCache) pins(n *node) bool {
	return n.key == Key{} || n.slot().last().Compare(c.last) > 0
}

// grow notes nodes that have come into memory, and moves others out if they exceed their room by more than slack.
func (c *PageCache) grow(bytes, slack int64) {
	r := &c.nodes
	taken, found := r.taken.Add(bytes), r.found.Load()
	if taken > min(c.nodeLimit()+slack, found+max(found/4, driftLeast)) && r.walking.TryLock() {
		c.run(taken/nodeSize, c.sweepNodes)
	}
}

// sweepNodes measures the nodes, and shrinks them to their room. It releases the lock walking.
func (c *PageCache) sweepNodes() {
	r := &c.nodes
	defer r.walking.Unlock()
	before, roots := r.taken.Load(), []*node{r.live.Load()}
	r.mu.Lock()
	for _, p := range r.states {
		if s := p.Value(); s != nil {
			roots = append(roots, s.root.Load())
		}
	}
	r.mu.Unlock()
	room := c.nodeLimit()
	room -= room / 4
	w := sweep{cache: c}
	w.all(roots) // only measures
	for w.spare = true; w.left > room; w.spare = false {
		left := w.left
		w.excess = left - room
		if w.all(roots); w.left >= left && !w.spare {
			break // the rest is not stored
		}
	}
	r.found.Store(w.left)
	r.taken.Add(min(w.left, room) - before)
}

// sweep is a walk that takes the children from the lowest nodes that have some in memory.
type sweep struct {
	cache  *PageCache
	spare  bool  // those that were used since the last time
	excess int64 // bytes that are still to go
	left   int64 // bytes that stay
}

func (w *sweep) all(roots []*node) {
	w.cache.nodes.walk = max(w.cache.nodes.walk+1, 1)
	w.left = 0
	for _, root := range roots {
		if root != nil {
			w.node(root, true)
		}
	}
}

// node reports whether a node had children in memory. edge says that it has its state's last pair.
func (w *sweep) node(n *node, edge bool) (had bool) {
	c, kids := w.cache, n.kids.Load()
	if kids == nil || n.walk == c.nodes.walk || n.key.Compare(c.last) > 0 {
		return kids != nil
	}
	n.walk = c.nodes.walk
	bytes, lowest := bytesOf(kids), true
	last := len(kids) - 1
	for kids[last] == nil {
		last--
	}
	for i, kid := range kids {
		if kid != nil {
			lowest = !w.node(kid, edge && i == last) && lowest
		}
	}
	// While an index is being made, the store has more pairs in the last leaf's slot than the tree,
	// so that leaf could not come back.
	stays := edge || c.pins(n) || !n.stored.Load() || n.state.Load() != hashed
	if stays || !lowest || w.excess <= 0 || w.spare && n.used.Swap(false) {
		w.left += bytes
		return true
	}
	if n.cache == nil {
		n.cache = c
	}
	n.kids.Store(nil)
	w.excess -= bytes
	return true
}
