package tree

import "bytes"

// Diff calls emit for every pair that differs from an earlier snapshot of the same tree (nil: the empty tree), in key order; a
// nil value means the key was removed. It skips shared subtrees, so its cost is that of the changes. It stops at emit's first
// error and returns it.
func (s *Snapshot) Diff(since *Snapshot, emit func(k Key, val []byte) error) error {
	var before *node
	if since != nil {
		before = since.root.Load()
	}
	d := differ{emit: emit, each: s.pages.pairs}
	return d.nodes(before, s.root.Load())
}

type differ struct {
	emit func(k Key, val []byte) error
	each func(n *node, values bool, yield func(k Key, val []byte) bool) // the pairs below a node, in order
}

// pairs calls yield for every pair below n, in order. Without values, it reads no pages.
func (c *PageCache) pairs(n *node, values bool, yield func(k Key, val []byte) bool) {
	r := Reader{root: n, pages: c}
	if values {
		// Read-ahead finds no page that it wants beyond n, and would search the rest of the store.
		last := Key{}.last(0)
		switch n.kind {
		case paged:
			last = n.key
		case inner:
			last = n.key.last(int(n.depth))
		case single, bucket: // they have no pages
		}
		r.Scan(Key{}, last, yield)
		return
	}
	r.Keys(Key{}, Key{}.last(0), func(k Key) bool { return yield(k, nil) })
}

// same reports whether a key that two subtrees have keeps its value. It reads an old page only if neither length nor digests tell.
func (d *differ) same(a, b *node, k Key, after []byte) (same bool) {
	old, fresh := a.leaf(k), b.leaf(k)
	switch {
	case old == fresh:
		return true
	case old.kind != paged && fresh.kind != paged:
	case old.kind != fresh.kind || old.size != fresh.size:
		return false
	case old.state.Load() == hashed:
		return old.digest == rootDigest(fresh)
	}
	d.each(old, true, func(at Key, before []byte) bool {
		same = at == k && bytes.Equal(before, after)
		return at != k
	})
	return same
}

// nodes emits the difference between two subtrees, either of which may be nil.
func (d *differ) nodes(a, b *node) error {
	switch {
	case a == b || a.sameDigest(b):
		return nil
	case a == nil:
		return d.all(b, true, d.emit)
	case b == nil:
		return d.all(a, false, d.emit)
	case a.kind != inner || b.kind != inner:
		return d.merge(a, b)
	}
	return d.inners(a, b)
}

func (n *node) sameDigest(m *node) bool {
	return n != nil && m != nil && n.state.Load() == hashed && m.state.Load() == hashed && n.digest == m.digest
}

// inners emits the difference between two inner nodes, whose prefixes may differ.
func (d *differ) inners(a, b *node) error {
	shared := min(a.key.common(b.key), int(a.depth), int(b.depth))
	aEnds, bEnds := shared == int(a.depth), shared == int(b.depth) // whether its prefix contains the other node
	switch {
	case !aEnds && !bEnds: // disjoint
		if a.key.Compare(b.key) < 0 {
			if err := d.nodes(a, nil); err != nil {
				return err
			}
			return d.nodes(nil, b)
		}
		if err := d.nodes(nil, b); err != nil {
			return err
		}
		return d.nodes(a, nil)
	case aEnds && bEnds:
		for i := range 16 {
			if err := d.nodes(a.child(i), b.child(i)); err != nil {
				return err
			}
		}
	case aEnds: // all of b is below one digit of a
		for i := range 16 {
			var below *node
			if i == b.key.nibble(shared) {
				below = b
			}
			if err := d.nodes(a.child(i), below); err != nil {
				return err
			}
		}
	default:
		for i := range 16 {
			var below *node
			if i == a.key.nibble(shared) {
				below = a
			}
			if err := d.nodes(below, b.child(i)); err != nil {
				return err
			}
		}
	}
	return nil
}

// merge emits the difference between two subtrees of which one at least is a leaf. Of the old one it needs only the keys: a large file that is
// emptied becomes a leaf.
func (d *differ) merge(a, b *node) error {
	both := func(k Key, val []byte) error {
		if d.same(a, b, k, val) {
			return nil
		}
		return d.emit(k, val)
	}
	leaf, other, leafIsNew := a, b, a.kind == inner
	if leafIsNew {
		leaf, other = b, a
	}
	var ps []pair // old ones have no values, as removals do
	d.each(leaf, leafIsNew, func(k Key, val []byte) bool {
		ps = append(ps, pair{k, val})
		return true
	})
	err := d.all(other, !leafIsNew, func(k Key, val []byte) error {
		for ; len(ps) > 0 && ps[0].key.Compare(k) < 0; ps = ps[1:] {
			if err := d.emit(ps[0].key, ps[0].val); err != nil {
				return err
			}
		}
		if len(ps) == 0 || ps[0].key != k {
			return d.emit(k, val)
		}
		if leafIsNew {
			val = ps[0].val
		}
		ps = ps[1:]
		return both(k, val)
	})
	for ; len(ps) > 0 && err == nil; ps = ps[1:] {
		err = d.emit(ps[0].key, ps[0].val)
	}
	return err
}

// all calls emit for every pair below n, in order. Without values, they count as removed.
func (d *differ) all(n *node, values bool, emit func(k Key, val []byte) error) error {
	var err error
	d.each(n, values, func(k Key, val []byte) bool {
		err = emit(k, val)
		return err == nil
	})
	return err
}
