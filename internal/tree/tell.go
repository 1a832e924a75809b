package tree

// teller passes on the pairs of a tree that is being restored, in key order, while its nodes arrive in any order.
type teller struct {
	each    func(k Key, val []byte) error // nil: nobody wants them
	since   *node                         // the root of the pairs that the receiver has; may be nil
	resumes bool                          // see ResumeRestores
	path    []place                       // to the first node whose pairs each has not been given; empty once it has them all
	last    Key                           // the receiver is up to date as far as this key,
	begun   bool                          // if this is set
}

// place is a position in the new tree: a node, and how many of its children have been visited.
type place struct {
	of   **node
	done int
}

// tell gives each the pairs that have become complete since the last call: those before the first missing node.
func (r *restorer) tell() error {
	for r.each != nil && len(r.path) > 0 {
		at := &r.path[len(r.path)-1]
		n := *at.of
		var err error
		switch {
		case n == r.absent:
			return nil
		case r.resumes && n.epoch != r.epoch: // the page store has its pages
		case at.done == 0 && r.has(n):
			err = r.pass(n.bounds())
		case n.kind != inner:
			err = r.tellLeaf(n)
		case at.done < 16:
			kid := &n.children()[at.done]
			at.done++
			if *kid != nil {
				r.path = append(r.path, place{kid, 0})
			}
			continue
		}
		if err != nil {
			return err
		}
		r.path = r.path[:len(r.path)-1]
	}
	return nil
}

// tellLeaf gives each the pairs of a leaf. A page that was fetched then leaves memory.
func (r *restorer) tellLeaf(n *node) error {
	for _, p := range n.appendPairs(nil, r.old) {
		if err := r.pass(p.key, p.key); err != nil {
			return err
		}
		if err := r.each(p.key, p.val); err != nil {
			return err
		}
	}
	if n.epoch == r.epoch && r.old.pages.covers(n) {
		r.old.pages.sent.Store(true)
		n.page.Store(nil)
	}
	return nil
}

// has reports whether the receiver has the pairs of a node, and no others between them.
func (t *teller) has(n *node) bool {
	if n.kind == inner {
		return n.sameDigest(t.since.below(n.key, int(n.depth)))
	}
	return n.sameDigest(t.since.leaf(n.anyKey()))
}

// pass moves on to the next keys of the new tree.
func (t *teller) pass(first, last Key) error {
	err := t.removeBefore(&first)
	t.last, t.begun = last, true
	return err
}

// removeBefore gives each the removal of the receiver's pairs before the next key of the new tree; nil: there is none.
func (t *teller) removeBefore(next *Key) (err error) {
	end := Key{}.last(0)
	if next != nil {
		end = *next
	}
	Reader{root: t.since}.Keys(t.last, end, func(k Key) bool {
		if (!t.begun || k != t.last) && (next == nil || k != end) {
			err = t.each(k, nil)
		}
		return err == nil
	})
	return err
}

// bounds returns two keys between which the tree has a node's keys, and no others.
func (n *node) bounds() (first, last Key) {
	switch n.kind {
	case inner:
		return n.key, n.key.last(int(n.depth))
	case bucket:
		return n.anyKey(), n.lastKey()
	case single, paged:
	}
	return n.key, n.key
}
