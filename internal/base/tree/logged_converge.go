package tree

import "container/heap"

// Converge is Tree.Converge for a Log: it adds the tree with a root, which must not be empty, and
// shares what it can with the tree base.
//
// save gets the tree so far whenever due says so, and at the end, even after an error of fetch. That
// is the new tree or a mixture of both, and the base from which the next call goes on.
func (l *Logged) Converge(base Ref, root Digest, fetch func(more []Digest) ([]Node, error), kept func(bytes uint64), due func() bool, save func(Ref) error) error {
	g := &grower{Logged: l, kept: kept, top: growing{missing: 1}}
	g.top.kids[0] = base
	g.parents = map[slot]link{{}: {&g.top, 0}}
	l.asked = make(map[Digest]*wanted, askedMax)
	saveDraft := func() error {
		if draft := g.draft(&g.top); g.err == nil {
			g.err = save(draft)
		}
		return g.err
	}
	err := g.run(root, l.asked, g, fetch, func(int) error {
		if due() {
			return saveDraft()
		}
		return g.err
	})
	if saveDraft() != nil {
		return g.err
	}
	return err
}

// Place is Tree.Place.
func (l *Logged) Place(d Digest) []byte { return l.asked[d].place() }

// grower receives a tree into a Log. It writes an inner node when all children are there.
type grower struct {
	*Logged
	descent
	kept    func(bytes uint64)
	top     growing       // its only child is the root
	parents map[slot]link // of the wanted nodes
	err     error         // of the log; nothing is saved after it
}

// growing is an inner node that lacks children. Meanwhile it has the base's subtrees in their place.
type growing struct {
	branch
	parent  link
	open    [16]*growing // the children that are growing, too
	missing int
}

// link is the place of a child.
type link struct {
	of    *growing
	digit int
}

func (g *grower) has(w *wanted) bool {
	at := g.parents[w.slot]
	old := at.of.kids[at.digit]
	if old.Digest != w.digest {
		return false
	}
	delete(g.parents, w.slot)
	g.kept(old.Size)
	g.complete(at, old)
	return true
}

func (g *grower) take(in slot, n Node) error {
	at := g.parents[in]
	if delete(g.parents, in); isLeaf(n.Encoding, in) {
		g.complete(at, g.must(g.write(n.Digest, n.Encoding, 0)))
		return g.err
	}
	own, digests, err := parseInner(n.Encoding, in)
	if err != nil {
		return err
	}
	node, old := &growing{branch: branch{own: own}, parent: at}, g.split(at.of.kids[at.digit], in, own)
	at.of.open[at.digit] = node
	for i, digest := range digests {
		if digest != nil {
			node.kids[i], node.missing = old[i], node.missing+1
			g.parents[own.child(i)] = link{node, i}
			heap.Push(&g.todo, &wanted{digest: *digest, slot: own.child(i)})
		}
	}
	return g.err
}

// split returns what a subtree in a slot has for each child of a new node. A leaf is fetched again.
func (g *grower) split(r Ref, in, own slot) (kids [16]Ref) {
	for r.Inner() {
		b, err := g.readBranch(r, in)
		switch {
		case err != nil:
			r = g.must(Ref{}, unlessDamaged(err))
		case b.own == own:
			return b.kids
		case b.own.digits < own.digits:
			digit := own.prefix.nibble(b.own.digits)
			r, in = b.kids[digit], b.own.child(digit)
		case own.has(b.own.prefix):
			kids[b.own.prefix.nibble(own.digits)] = r
			return kids
		default:
			return kids
		}
	}
	return kids
}

// complete puts a whole subtree in its place.
func (g *grower) complete(at link, r Ref) {
	n := at.of
	n.kids[at.digit], n.open[at.digit] = r, nil
	if n.missing--; n.missing == 0 && n != &g.top {
		g.complete(n.parent, g.must(g.writeBranch(&n.branch)))
	}
}

// draft writes a node as far as it has grown.
func (g *grower) draft(n *growing) Ref {
	b := n.branch
	for i, kid := range n.open {
		if kid != nil {
			b.kids[i] = g.draft(kid)
		}
	}
	return g.must(g.writeBranch(&b))
}

func (g *grower) must(r Ref, err error) Ref {
	if g.err == nil {
		g.err = err
	}
	return r
}
