package tree

// Restore replaces the content by the one with the given root. fetch is given the digests of further nodes that are needed, and
// returns at least one of the nodes requested so far, each once, in any order. Nodes of the current content are not requested:
// kept is told how many bytes of pairs were reused, each time some were. Restore verifies that the tree is canonical.
// After an error the old content is kept. Snapshots of this tree stay valid.
func (t *Tree) Restore(root Digest, fetch func(more []Digest) ([]Node, error), kept func(bytes uint64)) error {
	if t.pages != nil && t.pages.scratch != nil { // what arrives replaces the old content there
		if t.came != nil {
			t.root = t.came
		}
		t.pages.scratch.first = t.came == nil && t.pages.scratch.stored == nil
		defer func() { t.came = t.root }()
		return t.Converge(root, fetch, kept, func(bytes int) error {
			t.mustSpill(Key{}, bytes)
			return nil
		})
	}
	result := t.root
	defer func() { t.root = result }() // also if a page is lost
	t.epoch++
	t.root = t.prune(t.root, slot{})
	err := t.Converge(root, fetch, kept, func(int) error { return nil })
	if err == nil {
		result = t.root
	}
	return err
}

// prune returns n without the nodes whose keys were corrupted in memory. Converge edits the tree in
// place, so it relies on their order.
func (t *Tree) prune(n *node, in slot) *node {
	if n == nil || !n.fits(in) {
		return nil
	}
	kids := n.kids.Load()
	if n.kind != inner || !n.suffice(kids, allDigits) { // each read from the index checks the keys
		return n
	}
	m := n
	for i, kid := range kids {
		if left := t.prune(kid, n.slot().child(i)); left != kid {
			m = t.ownInner(m)
			m.children()[i], m.size, m.count = nil, m.size-kid.size, m.count-kid.count
			if left != nil {
				m.adopt(left)
			}
		}
	}
	if m == n {
		return n
	}
	return t.canonical(m)
}

// fits reports whether a node's own keys are valid for a slot.
func (n *node) fits(in slot) bool {
	if n.kind == bucket {
		_, err := countPairs(n.data, in)
		return err == nil
	}
	return in.has(n.key) && (n.kind != inner || n.slot().has(n.key))
}
