package tree

import "slices"

// A PageCache has a queue of the stored pages that are in memory. Pages leave when the queue is too long, and when the newest stored state
// has lost them. Weak pointers would spare it the second case, but the runtime keeps a record for as long as the node lives, and looks at
// it in each collection: BenchmarkCollection.

// nodeBytes is the memory that a page takes after it has left: its leaf, and a share of the nodes above.
const nodeBytes = 150

// roomLeast is how many pages may stay however much the nodes of the others take.
const roomLeast = 64 << 20 / ValueMax

// replacedPart is the fraction of the queue that replaced pages may take. Finding them costs a search of the tree for each page in the queue.
const replacedPart = 64

// room returns how many pages may stay in memory.
func (c *PageCache) room() int {
	away := max(0, int(c.size.Load()/ValueMax)-c.limit) //nolint:gosec // a count
	return max(c.limit-away*nodeBytes/ValueMax, min(c.limit, roomLeast))
}

// admit adds pages that are in memory and stored, and moves older ones out of memory if there are too many.
func (c *PageCache) admit(pages []*node) {
	room := c.room()
	c.mu.Lock()
	c.queue = append(c.queue, pages...)
	full := len(c.queue) > room
	c.mu.Unlock()
	if full {
		c.sent.Store(true)
		c.thin(func(queue []*node) []*node { return shrink(queue, room-room/8) })
	}
}

// thin replaces the queue by the pages that keep returns. Others may add pages meanwhile.
func (c *PageCache) thin(keep func(queue []*node) []*node) {
	c.mu.Lock()
	queue := c.queue
	c.queue = nil
	c.mu.Unlock()
	queue = keep(queue)
	c.mu.Lock()
	c.queue = append(queue, c.queue...)
	c.mu.Unlock()
}

// shrink moves pages out of memory until so many are left. Those that were used since the last time stay if possible.
func shrink(queue []*node, left int) []*node {
	excess := len(queue) - left
	for _, spare := range []bool{true, false} {
		queue = slices.DeleteFunc(queue, func(n *node) bool {
			if excess <= 0 || spare && n.used.Swap(false) || !n.evict() {
				return false
			}
			excess--
			return true
		})
	}
	return queue
}

// evict moves a stored page out of memory, unless another goroutine may be about to write its digest.
func (n *node) evict() bool {
	if n.state.Load() != hashed {
		return false
	}
	n.page.Store(nil)
	return true
}

// Stored says that the page store has the snapshot's pairs, so its pages may leave memory. The snapshot must have been hashed.
func (s *Snapshot) Stored() {
	c, root := s.pages, s.root.Load()
	if c == nil || root == nil {
		return
	}
	var pages []*node
	fresh := c.markStored(root, &pages)
	c.mu.Lock()
	c.replaced += max(c.newest+fresh, root.size) - root.size // a loaded or fetched state has pages that were never fresh
	c.newest = root.size
	due := c.replaced/ValueMax*replacedPart > uint64(len(c.queue))
	if due {
		c.replaced = 0
	}
	c.mu.Unlock()
	if due { // only earlier states miss these pages, so AllPages stays true
		c.thin(func(queue []*node) []*node {
			return slices.DeleteFunc(queue, func(n *node) bool { return root.leaf(n.key) != n && n.evict() })
		})
	}
	c.admit(pages)
}

// markStored collects the pages below a node that were not known to be stored, and returns the bytes of all such leaves. The content of a
// frozen node never changes, so everything below a marked one is marked.
func (c *PageCache) markStored(n *node, pages *[]*node) (fresh uint64) {
	if n.stored.Swap(true) {
		return 0
	}
	if n.kind != inner {
		if c.covers(n) && n.page.Load() != nil {
			*pages = append(*pages, n)
		}
		return n.size
	}
	for _, kid := range n.kids {
		if kid != nil {
			fresh += c.markStored(kid, pages)
		}
	}
	return fresh
}
