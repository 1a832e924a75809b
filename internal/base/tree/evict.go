package tree

import (
	"slices"
	"weak"
)

// resident is the stored pages that are in memory. The runtime keeps a record for a weak pointer as long as its node lives, and visits it in
// each collection (BenchmarkCollection). So only pages that are about to die get one.
type resident struct {
	current  []*node              // the oldest first
	streamed []*node              // likewise; they came in a long row, and are probably not needed again
	replaced []weak.Pointer[node] // the newest stored state lacks them, but an earlier one may still be in use
}

func (r *resident) len() int { return len(r.current) + len(r.streamed) + len(r.replaced) }

const (
	// rowLeast consecutive pages that come together are a stream, unless all have keys that end in
	// smallMost at most: those of a small value.
	rowLeast, smallMost = 16, 64
	// Streams keep a part of the pages for the operations that have read them: one in streamPart, and
	// streamLeast at least, but at most half. A cache of no more than streamLeast knows no streams: neither
	// part would hold what one operation reads.
	streamPart, streamLeast = 8, 256
)

func (r *resident) add(pages []*node, room int) {
	for len(pages) > 0 {
		first, row := pages[0].key, 1
		for row < len(pages) && pages[row].key == (Key{first.Hi, first.Lo + uint64(row)}) {
			row++
		}
		if room > streamLeast && row >= rowLeast && pages[row-1].key.Lo > smallMost {
			r.streamed = append(r.streamed, pages[:row]...)
		} else {
			r.current = append(r.current, pages[:row]...)
		}
		pages = pages[row:]
	}
}

// nodeBytes is the memory that a page takes after it has left: its leaf, and a share of the nodes above.
const nodeBytes = 150

// roomLeast is how many pages may stay however much the nodes of the others take.
const roomLeast = 64 << 20 / ValueMax

// replacedPart is the fraction of the current pages that may be replaced unnoticed. Finding them costs a search of the tree for each current page.
const replacedPart = 64

// room returns how many pages may stay in memory.
func (c *PageCache) room() int {
	limit := int(c.limit.Load())
	if c.index != nil {
		return limit - int(min(c.nodes.taken.Load(), c.nodeLimit())/ValueMax)
	}
	away := max(0, int(c.size.Load()/ValueMax)-limit)
	return max(limit-away*nodeBytes/ValueMax, min(limit, roomLeast))
}

// admit adds pages that are in memory and stored, and moves older ones out of memory if there are too many.
func (c *PageCache) admit(pages []*node) {
	room := c.room()
	pages = slices.DeleteFunc(pages, func(n *node) bool { return !c.covers(n) })
	c.mu.Lock()
	c.resident.add(pages, room)
	full := c.resident.len() > room
	c.mu.Unlock()
	if full {
		c.thin(nil)
	}
}

// thin retires the pages that a state lacks, if one is given, and shrinks all to their room. Others
// may add pages meanwhile, and leave those to the next call.
func (c *PageCache) thin(newest *node) {
	if !c.thinning.TryLock() {
		return
	}
	c.mu.Lock()
	r := c.resident
	c.resident = resident{}
	c.mu.Unlock()
	c.run(int64(r.len()), func() {
		defer c.thinning.Unlock()
		r.replaced = slices.DeleteFunc(r.replaced, func(p weak.Pointer[node]) bool { return p.Value() == nil })
		if newest != nil {
			r.retire(newest)
		}
		if room := c.room(); r.len() > room {
			c.dropLeaves(r.shrink(room - room/8))
		}
		c.mu.Lock()
		c.resident = resident{append(r.current, c.resident.current...), append(r.streamed, c.resident.streamed...), r.replaced}
		c.mu.Unlock()
	})
}

// DropStreams moves the stored pages of streams out of memory. A transfer then reuses that memory,
// which costs less than filling the cache with what nobody has asked for.
func (c *PageCache) DropStreams() {
	c.mu.Lock()
	r := resident{streamed: c.resident.streamed}
	c.resident.streamed = nil
	c.mu.Unlock()
	if r.len() > 0 {
		c.dropLeaves(r.shrink(0))
		c.admit(r.streamed)
	}
}

// shrink moves pages out of memory until so many are left: replaced ones first, then streams, then those that were not
// used since the last time. It returns the keys of the streams' pages among them.
func (r *resident) shrink(left int) (streamed []Key) {
	excess := r.len() - left
	leaves := func(n *node, spare bool) bool {
		if excess <= 0 || n != nil && (spare && n.used.Swap(false) || !n.evict()) {
			return false
		}
		excess--
		return true
	}
	r.replaced = slices.DeleteFunc(r.replaced, func(p weak.Pointer[node]) bool { return leaves(p.Value(), false) })
	beyond := len(r.streamed) - max(left/streamPart, min(streamLeast, left/2))
	ends := func(n *node) bool {
		if beyond <= 0 || !leaves(n, false) {
			return false
		}
		beyond--
		streamed = append(streamed, n.key)
		return true
	}
	r.streamed = slices.DeleteFunc(r.streamed, ends)
	for _, spare := range []bool{true, false} {
		r.current = slices.DeleteFunc(r.current, func(n *node) bool { return leaves(n, spare) })
	}
	beyond = excess
	r.streamed = slices.DeleteFunc(r.streamed, ends)
	return streamed
}

// retire lets the pages that a state lacks die with the last earlier state that has them.
func (r *resident) retire(root *node) {
	retired := func(n *node) bool {
		lacks := !root.resident(n)
		if lacks {
			r.replaced = append(r.replaced, weak.Make(n))
		}
		return lacks
	}
	r.current = slices.DeleteFunc(r.current, retired)
	r.streamed = slices.DeleteFunc(r.streamed, retired)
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
	c.watch(s)
	var pages []*node
	var nodes int64
	fresh := c.markStored(root, &pages, &nodes)
	if c.index != nil {
		c.grow(nodes, 0)
	}
	c.mu.Lock()
	unknown := c.newest == 0 || c.newest+fresh < root.size // a loaded or fetched state has pages that were never fresh
	c.lost += max(c.newest+fresh, root.size) - root.size
	c.newest = root.size
	due := unknown || c.lost/ValueMax*replacedPart > uint64(c.resident.len())
	if due {
		c.lost = 0
	}
	c.mu.Unlock()
	if due {
		c.thin(root)
	}
	c.admit(pages)
}

// markStored collects the pages below a node that were not known to be stored, adds up the memory of such nodes, and returns the bytes of all such
// leaves. The content of a frozen node never changes, so everything below a marked one is marked.
func (c *PageCache) markStored(n *node, pages *[]*node, memory *int64) (fresh uint64) {
	if n.stored.Load() {
		return 0
	}
	kids := n.kids.Load()
	if kids == nil { // a leaf
		if c.covers(n) && n.page.Load() != nil {
			*pages = append(*pages, n)
		}
		*memory += n.ownBytes()
		n.stored.Store(true)
		n.run.Store(nil)
		return n.size
	}
	leave := streamed(kids) && !c.pins(n)
	*memory += nodeSize + arraySize
	for _, kid := range kids {
		if kid != nil {
			fresh += c.markStored(kid, pages, memory)
		}
	}
	if leave {
		n.cache = c
		*memory -= bytesOf(kids)
	}
	n.stored.Store(true) // late, because the children may then leave
	if leave {
		n.used.Store(false)
		n.kids.Store(nil)
	}
	return fresh
}
