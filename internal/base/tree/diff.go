package tree

import "bytes"

// Diff calls emit for every pair that differs from an earlier snapshot of the same tree (nil: the empty tree), in key order; a
// nil value means the key was removed. It skips shared subtrees, so its cost is that of the changes. It stops at emit's first
// error and returns it.
func (s *Snapshot) Diff(since *Snapshot, emit func(k Key, val []byte) error) error {
	d := differ{emit: emit, each: s.pages.pairs}
	return d.nodes(since.top(), s.root.Load())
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
		_, last := n.bounds()
		r.Scan(Key{}, last, yield)
		return
	}
	r.Keys(Key{}, Key{}.last(0), func(k Key) bool { return yield(k, nil) })
}

// nodes emits the difference between two subtrees, either of which may be nil.
func (d *differ) nodes(a, b *node) error {
	switch {
	case a == b || a.sameDigest(b):
		return nil
	case a == nil:
		return d.all(b, true)
	case b == nil:
		return d.all(a, false)
	case a.kind != inner && b.kind != inner:
		return d.leaves(a, b)
	}
	return eachPart(around(a, b), a, b, d.nodes)
}

// eachPart calls compare for the keys of two nodes, by the digit that follows a slot with all of
// them. A part may be nil, or a piece of a bucket.
func eachPart(top slot, a, b *node, compare func(a, b *node) error) error {
	was, is := a.split(top), b.split(top)
	for i := range was {
		if err := compare(was[i], is[i]); err != nil {
			return err
		}
	}
	return nil
}

func (n *node) sameDigest(m *node) bool {
	return n != nil && m != nil && n.state.Load() == hashed && m.state.Load() == hashed && n.digest == m.digest
}

// leaves is nodes for two leaves. Pages are compared by their digests, so the old one is not read.
func (d *differ) leaves(a, b *node) error {
	if a.kind == paged && b.kind == paged && rootDigest(a) == rootDigest(b) {
		return nil
	}
	list := func(n *node, values bool) (ps []pair) {
		d.each(n, values, func(k Key, val []byte) bool {
			ps = append(ps, pair{k, val})
			return true
		})
		return ps
	}
	return diffPairs(list(a, a.kind != paged), list(b, true), d.emit)
}

// diffPairs emits the difference between sorted pairs. An old one without a value has changed.
func diffPairs(was, is []pair, emit func(k Key, val []byte) error) error {
	for len(was) > 0 || len(is) > 0 {
		var p pair
		if len(is) == 0 || len(was) > 0 && was[0].key.Compare(is[0].key) < 0 {
			p, was = pair{key: was[0].key}, was[1:]
		} else if p, is = is[0], is[1:]; len(was) > 0 && was[0].key == p.key {
			same := was[0].val != nil && bytes.Equal(was[0].val, p.val)
			if was = was[1:]; same {
				continue
			}
		}
		if err := emit(p.key, p.val); err != nil {
			return err
		}
	}
	return nil
}

// all calls emit for every pair below n, in order. Without values, they count as removed.
func (d *differ) all(n *node, values bool) error {
	var err error
	d.each(n, values, func(k Key, val []byte) bool {
		err = d.emit(k, val)
		return err == nil
	})
	return err
}
