package tree

import (
	"bytes"
	"slices"

	"bfsd/internal/base/buffer"
)

// A stream is the pages of a large value, written or read in a row. It leaves neither its pages nor
// their leaves in memory, so it costs no new memory, and displaces nothing.

// Run is consecutive whole pages in the caller's log. It is safe on any goroutine.
type Run = interface {
	// Read fills pages with those from an index on. It may wait for a disk.
	Read(first int, pages []byte) error
}

// keyedRun is a run whose first page has a key that ends in first.
type keyedRun struct {
	Run
	first uint64
}

// HashPagesWith gives the cache a function that returns the digest of each page's leaf, given the
// heads of these (AppendPageHead). It comes before any use of the cache.
func (c *PageCache) HashPagesWith(sum func(heads, pages []byte) []Digest) { c.sum = sum }

// streams reports whether the pages up to a key may bypass the cache.
func (c *PageCache) streams(last Key) bool {
	return c != nil && c.sum != nil && last.Compare(c.last) <= 0
}

// PutPages is Put for consecutive values of ValueMax bytes whose leaves have known digests. Unless run is
// nil, it has the pages until a state with them is stored. Those of a stream then stay out of memory.
func (t *Tree) PutPages(first Key, pages []byte, digests []Digest, run Run, stream bool) {
	var from *keyedRun
	if run != nil && t.pages.streams(Key{first.Hi, first.Lo + uint64(len(digests))}) {
		from = &keyedRun{run, first.Lo}
	}
	for i, digest := range digests {
		page := pages[i*ValueMax:][:ValueMax]
		if stream && from != nil {
			page = elsewhere[:]
		}
		t.putPage(Key{first.Hi, first.Lo + uint64(i)}, page, digest).run.Store(from)
	}
}

// streamed reports whether all children of a node are pages that only the log has.
func streamed(kids *[16]*node) bool {
	return !slices.ContainsFunc(kids[:], func(n *node) bool { return n == nil || n.run.Load() == nil || n.page.Load() != nil })
}

// dropLeaves moves the leaves of streams out of memory, after the last of each sixteen pages with these
// keys. They would otherwise take the room of other pages until the next sweep, and of other nodes then.
func (c *PageCache) dropLeaves(keys []Key) {
	if c.index == nil || !c.nodes.walking.TryLock() {
		return
	}
	defer c.nodes.walking.Unlock()
	root := c.nodes.live.Load()
	for _, k := range keys {
		if k.nibble(nibbles-1) != 15 {
			continue
		}
		n := root.residentAt(k, nibbles-1)
		if n == nil || n.kind != inner || !n.hasOnlyPages() || !n.stored.Load() || c.pins(n) {
			continue
		}
		kids := n.kids.Load()
		if kids == nil || slices.ContainsFunc(kids[:], func(kid *node) bool { return kid.page.Load() != nil }) {
			continue
		}
		if n.cache == nil {
			n.cache = c
		}
		n.kids.Store(nil)
		c.nodes.taken.Add(-bytesOf(kids))
	}
}

// Row is consecutive whole pages of a state.
type Row struct {
	of     Reader
	leaves []*node
	stream bool
	again  bool // the leaves are in the tree, so somebody has used them before
}

// WholePages returns so many pages from a key on, or nil if one is missing or shorter. Reading a
// stream for the first time takes nothing into memory.
func (r Reader) WholePages(first Key, count int, stream bool) *Row {
	if r.root == nil {
		return nil
	}
	last := Key{first.Hi, first.Lo + uint64(count) - 1}
	stream = stream && r.pages.streams(last)
	list := r.appendPages(make([]*node, 0, count), r.root, first, last, stream)
	unknown := func(n *node) bool { return n.kind == inner || !n.stored.Load() }
	again := stream && r.pages.fits(last) && !slices.ContainsFunc(list, unknown)
	leaves := r.expand(list, first, last)
	if len(leaves) != count {
		return nil
	}
	return &Row{r, leaves, stream, again}
}

// Digests returns those of the pages' leaves.
func (w *Row) Digests() []Digest {
	w.of.pages.hashPages(w.leaves...)
	var h hasher
	digests := make([]Digest, len(w.leaves))
	for i, n := range w.leaves {
		digests[i] = h.digest(n)
	}
	return digests
}

// AppendTo appends the pages.
func (w *Row) AppendTo(b []byte) []byte {
	if slices.ContainsFunc(w.leaves, func(n *node) bool { return n.page.Load() == nil }) {
		w.of.access.mayWait() // before any memory is spent
	}
	b = slices.Grow(b, len(w.leaves)*ValueMax)
	for leaves := w.leaves; len(leaves) > 0; {
		done := 0
		if w.stream {
			done = w.of.bypass(leaves, b[len(b):cap(b)])
		}
		if w.again && done > 0 {
			w.of.pages.keep(leaves[:done], b[len(b):cap(b)])
		}
		b = b[:len(b)+done*ValueMax]
		if done == 0 {
			b, done = append(b, w.of.value(leaves[0], leaves[len(leaves)-1].key)...), 1
		}
		leaves = leaves[done:]
	}
	return b
}

// ScanOnce is Scan for pairs that nobody needs again: whole pages stay out of memory. A value is
// valid only during the call.
func (r Reader) ScanOnce(lo, hi Key, yield func(k Key, val []byte) bool) {
	if !r.pages.streams(hi) {
		r.Scan(lo, hi, yield)
		return
	}
	pages := buffer.Get(readAhead * ValueMax)
	defer pages.Release()
	var leaves []*node // consecutive whole pages that yield has not got yet
	flush := func() bool {
		row := Row{of: r, leaves: leaves, stream: true}
		values := row.AppendTo(pages.B[:0])
		leaves = leaves[:0]
		for i, n := range row.leaves {
			if !yield(n.key, values[i*ValueMax:][:ValueMax]) {
				return false
			}
		}
		return true
	}
	r.leaves(lo, hi, func(n *node) bool {
		whole := n.kind == paged && n.size == pairHead+ValueMax
		follows := len(leaves) > 0 && n.key == Key{leaves[0].key.Hi, leaves[0].key.Lo + uint64(len(leaves))}
		if (!whole || !follows || len(leaves) == readAhead) && !flush() {
			return false
		}
		switch {
		case whole:
			leaves = append(leaves, n)
			return true
		case n.kind == bucket:
			return n.scanBucket(lo, hi, yield)
		}
		return yield(n.key, r.value(n, n.key))
	})
	flush()
}

// fits reports whether a value up to a key is small enough to stay in memory. The end of a larger
// one would only displace its beginning.
func (c *PageCache) fits(last Key) bool { return last.Lo < uint64(c.limit.Load())/2 }

// keep takes the pages of some leaves into memory.
func (c *PageCache) keep(leaves []*node, pages []byte) {
	var came []*node
	for i, n := range leaves {
		if n.page.CompareAndSwap(nil, newPage(pages[i*ValueMax:][:ValueMax])) {
			came = append(came, n)
		}
	}
	c.admit(came)
}

// appendPages appends the leaves of the whole pages from lo to hi below a node. For a stream it
// appends the parents of sixteen instead, if their children are away.
func (r Reader) appendPages(list []*node, n *node, lo, hi Key, stream bool) []*node {
	if n.kind != inner {
		if n.kind == paged && n.size == pairHead+ValueMax && lo.Compare(n.key) <= 0 && n.key.Compare(hi) <= 0 {
			list = append(list, n)
		}
		return list
	}
	from, to := n.slot().digitsIn(lo, hi)
	if stream && from <= to && n.kids.Load() == nil && n.hasOnlyPages() {
		r.access.mayWait()
		again := from == 0 && r.pages.fits(hi) && n.used.Swap(true) // its first page was read before
		if !again {
			return append(list, n)
		}
	}
	for i := from; i <= to; i++ {
		if kid := r.child(n, i); kid != nil {
			list = r.appendPages(list, kid, lo, hi, stream)
		}
	}
	return list
}

// expand replaces the parents in a list by their leaves from lo to hi. It finds them with one search
// of the index, and does not link them into the tree.
func (r Reader) expand(list []*node, lo, hi Key) []*node {
	parents := slices.DeleteFunc(slices.Clone(list), func(n *node) bool { return n.kind != inner })
	if len(parents) == 0 {
		return list
	}
	found := make(map[*node]*[16]*node, len(parents))
	from, to := parents[0].slot().recordKey(), parents[len(parents)-1].slot().recordKey()
	_, _ = r.pages.index.Records(0, from, to, func(key, record []byte) bool { // children deals with what is not found
		if n := parents[0]; bytes.Equal(key, n.slot().recordKey()) {
			kids, size, _ := r.pages.parseRecord(n, record)
			if size == n.size {
				found[n] = kids
			}
			parents = parents[1:]
		}
		return len(parents) > 0
	})
	leaves := make([]*node, 0, hi.Lo-lo.Lo+1)
	for _, n := range list {
		if n.kind != inner {
			leaves = append(leaves, n)
			continue
		}
		kids := found[n]
		if kids == nil {
			kids = r.access.children(n)
		}
		from, to := n.slot().digitsIn(lo, hi)
		leaves = append(leaves, kids[from:to+1]...)
	}
	return leaves
}

// hasOnlyPages reports whether the children of an inner node are sixteen whole pages.
func (n *node) hasOnlyPages() bool {
	return n.depth == nibbles-1 && n.size == 16*(pairHead+ValueMax)
}

// bypass reads the pages of the first leaves that are not in memory and have one source, and
// returns how many of them are right. The caller's usual way finds the next one in an older version,
// or repairs it.
func (r Reader) bypass(leaves []*node, pages []byte) (right int) {
	run, count := leaves[0].run.Load(), 0
	for count < len(leaves) && leaves[count].page.Load() == nil && leaves[count].run.Load() == run {
		count++
	}
	if count == 0 {
		return 0
	}
	r.access.mayWait()
	leaves, pages = leaves[:count], pages[:count*ValueMax]
	// Errors do not matter, because the digests tell.
	if first := leaves[0].key; run != nil {
		_ = run.Read(int(first.Lo-run.first), pages)
	} else {
		_, _ = r.pages.stored.Pairs(0, first, leaves[count-1].key, func(k Key, value []byte) bool {
			copy(pages[(k.Lo-first.Lo)*ValueMax:][:ValueMax], value)
			return true
		})
	}
	heads := make([]byte, 0, count*PageHead)
	for _, n := range leaves {
		heads = AppendPageHead(heads, n.key)
	}
	for _, digest := range r.pages.sum(heads, pages) {
		if digest != leaves[right].digest {
			break
		}
		right++
	}
	r.pages.reads.Add(uint64(right))
	return right
}

// findLogged is find for a page that only the log may have. It returns nil if that has not.
func (r Reader) findLogged(n *node, last Key) *[ValueMax]byte {
	run := n.run.Load()
	if run == nil {
		return nil
	}
	leaves := []*node{n}
	for k := n.key; len(leaves) < readAhead && k.Compare(last) < 0; {
		k.Lo++
		m := r.root.residentAt(k, nibbles)
		if m == nil || m.key != k || m.run.Load() != run {
			break
		}
		leaves = append(leaves, m)
	}
	pages, in := buffer.Make(len(leaves) * ValueMax)
	defer in.Release()
	leaves = leaves[:r.bypass(leaves, pages)]
	var first *[ValueMax]byte
	for i, m := range slices.Backward(leaves) {
		first = newPage(pages[i*ValueMax:][:ValueMax])
		m.page.Store(first)
	}
	r.pages.admit(leaves)
	if first == nil {
		return n.page.Load() // another reader may have been faster
	}
	return first
}

// elsewhere is the value that stands for a page which is not in memory.
var elsewhere [ValueMax]byte
