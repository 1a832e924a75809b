package tree

import (
	"container/heap"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
)

var (
	errUnasked   = errors.New("received a node that was not requested")
	errSilent    = errors.New("received none of the requested nodes")
	errMalformed = errors.New("not the encoding of a node")
	errShape     = errors.New("not the canonical shape")
)

// askedMax bounds how many nodes are requested at a time.
const askedMax = 2048

// Node is the encoding of a node with its digest. Its provider has verified the digest: only the provider knows where the bytes
// came from and can react to a forgery, and once is enough.
type Node struct {
	Digest   Digest
	Encoding []byte // may be reused from the next call on
}

// Converge changes the content until it has the given root. fetch and kept are as for Restore. It needs no memory for the
// state: it puts each leaf into the tree as it arrives, and tells changed about how many bytes that took. changed may take and store a snapshot.
// After an error the tree has a mixture of both contents, from which the next call goes on, also towards another root.
func (t *Tree) Converge(root Digest, fetch func(more []Digest) ([]Node, error), kept func(bytes uint64), changed func(bytes int) error) error {
	c := converger{tree: t, kept: kept}
	t.asked = make(map[Digest]*wanted, askedMax)
	t.converging = &c
	defer func() { t.asked, t.converging = nil, nil }()
	var err error
	if root == emptyDigest() {
		t.root = nil
	} else {
		err = c.run(root, t.asked, &c, fetch, changed)
	}
	if err == nil && t.Root() != root {
		err = errShape
	}
	if err != nil {
		return fmt.Errorf("tree: restore %x: %w", root[:4], err)
	}
	return nil
}

// Place returns an encoded key on the way to a node that Converge or Restore has requested and not received, for Snapshot.NodesAt. It is for their fetch.
func (t *Tree) Place(d Digest) []byte { return t.asked[d].place() }

// place returns the encoding of the node's lowest key; nil for nil.
func (w *wanted) place() []byte {
	if w == nil {
		return nil
	}
	return w.prefix.Append(nil)
}

// Shed removes old content that Converge has not reached yet, until the tree has a size or there is no more. A mixture can be twice as large as
// either state, if the new pairs come before the removed ones. It is for Converge's changed.
func (t *Tree) Shed(size uint64) {
	open := slices.Clone(t.converging.todo)
	slices.SortFunc(open, func(a, b *wanted) int { return b.prefix.Compare(a.prefix) })
	c := converger{tree: t, kept: func(uint64) {}}
	for _, w := range open {
		if t.Reader().Size() > size && !c.has(w) {
			t.DeleteRange(w.prefix, w.last())
		}
	}
}

// ForkApart is Fork for a tree that will be stored while the snapshot is not. They share no node that would then leave memory for both.
func (s *Snapshot) ForkApart() *Tree {
	t := s.Fork()
	t.root = t.root.apart()
	return t
}

func (n *node) apart() *node {
	if n == nil || n.stored.Load() {
		return n
	}
	m := &node{kind: n.kind, epoch: n.epoch, size: n.size, count: n.count, key: n.key, data: n.data, depth: n.depth}
	m.run.Store(n.run.Load())
	m.page.Store(n.page.Load())
	if n.state.Load() == hashed {
		m.digest = n.digest
		m.state.Store(hashed)
	}
	if n.kind == inner {
		kids := *n.children()
		for i := range kids {
			kids[i] = kids[i].apart()
		}
		m.kids.Store(&kids)
	}
	return m
}

// wanted is a missing node, and the keys that it may have.
type wanted struct {
	slot
	digest Digest
}

// lowestFirst is a heap of missing nodes. Lower keys come first, so the beginning of the content is complete early, and few nodes
// are pending however large the tree is.
type lowestFirst []*wanted

func (l lowestFirst) Len() int           { return len(l) }
func (l lowestFirst) Less(i, j int) bool { return l[i].prefix.Compare(l[j].prefix) < 0 }
func (l lowestFirst) Swap(i, j int)      { l[i], l[j] = l[j], l[i] }

// Push implements heap.Interface.
func (l *lowestFirst) Push(w any) { *l = append(*l, w.(*wanted)) }

// Pop implements heap.Interface.
func (l *lowestFirst) Pop() any {
	last := len(*l) - 1
	w := (*l)[last]
	(*l)[last] = nil
	*l = (*l)[:last]
	return w
}

// descent requests the nodes that a receiver lacks, from the root downwards.
type descent struct {
	todo lowestFirst
}

// receiver is a Tree or a Log that gets another state. Its take adds a node's children to todo.
type receiver interface {
	has(w *wanted) bool
	take(in slot, n Node) error
}

// converger is the receiver of a Tree.
type converger struct {
	descent
	tree *Tree
	kept func(bytes uint64)
	h    hasher
}

func (c *descent) run(root Digest, asked map[Digest]*wanted, to receiver, fetch func(more []Digest) ([]Node, error), changed func(bytes int) error) error {
	heap.Push(&c.todo, &wanted{digest: root})
	for more := []Digest(nil); ; more = more[:0] {
		for len(asked) < askedMax && len(c.todo) > 0 {
			w := heap.Pop(&c.todo).(*wanted)
			if to.has(w) {
				continue
			}
			if asked[w.digest] != nil {
				return errShape
			}
			asked[w.digest], more = w, append(more, w.digest)
		}
		if len(asked) == 0 {
			return nil
		}
		nodes, err := fetch(more)
		if err != nil {
			return fmt.Errorf("fetch nodes: %w", err)
		}
		if len(nodes) == 0 {
			return errSilent
		}
		bytes := 0
		for _, n := range nodes {
			w := asked[n.Digest]
			if w == nil {
				return fmt.Errorf("node %x: %w", n.Digest[:4], errUnasked)
			}
			delete(asked, n.Digest)
			if err := to.take(w.slot, n); err != nil {
				return fmt.Errorf("node %x: %w", n.Digest[:4], err)
			}
			bytes += nodeSize + len(n.Encoding)
		}
		if err := changed(bytes); err != nil {
			return err
		}
	}
}

// has reports whether the tree has a node's pairs, and no others in its slot.
func (c *converger) has(w *wanted) bool {
	n := c.tree.root
	for n != nil && n.kind == inner && int(n.depth) < w.digits {
		n = n.child(w.prefix.nibble(int(n.depth)))
	}
	switch {
	case n == nil:
	case n.kind == bucket: // removals beside the slot may have merged its leaf with others
		data := pairsIn(n.data, w.slot)
		if sha256.Sum256(append(append(c.h.buf[:0], tagLeaf), data...)) == w.digest {
			c.kept(uint64(len(data)))
			return true
		}
	case w.has(n.key) && c.h.digest(n) == w.digest:
		c.kept(n.size)
		return true
	}
	return false
}

// take makes a slot hold the pairs of a leaf, or nothing beside the children of an inner node.
func (c *converger) take(in slot, n Node) error {
	t := c.tree
	if len(n.Encoding) > 0 && n.Encoding[0] == tagLeaf {
		pairs := n.Encoding[1:]
		if _, err := countPairs(pairs, in); err != nil {
			return err
		}
		t.DeleteRange(in.prefix, in.last())
		for at := 0; at < len(pairs); {
			k, val, next := pairAt(pairs, at)
			at = next
			if t.passOn(k, val, n.Digest) {
				continue
			}
			t.Put(k, val)
			if len(val) >= PageMin { // it has the leaf to itself
				t.root.leaf(k).hashedAs(n.Digest)
			}
		}
		return nil
	}
	own, digests, err := parseInner(n.Encoding, in)
	if err != nil {
		return err
	}
	for ; in.digits < own.digits; in = in.child(own.prefix.nibble(in.digits)) {
		digit := own.prefix.nibble(in.digits)
		if digit > 0 {
			t.DeleteRange(in.prefix, in.child(digit-1).last())
		}
		if digit < 15 {
			t.DeleteRange(in.child(digit+1).prefix, in.last())
		}
	}
	for i, digest := range digests {
		if digest == nil {
			t.DeleteRange(own.child(i).prefix, own.child(i).last())
		} else {
			heap.Push(&c.todo, &wanted{digest: *digest, slot: own.child(i)})
		}
	}
	return nil
}

// hashedAs sets the digest of a node that no snapshot has yet.
func (n *node) hashedAs(d Digest) {
	n.digest = d
	n.state.Store(hashed)
}

// Become replaces the content by that of another tree's snapshot. Snapshots of this tree stay valid.
func (t *Tree) Become(s *Snapshot) {
	if t.root = s.root.Load(); t.root != nil {
		t.epoch = max(t.epoch, t.root.epoch+1) // no node is newer than the root above it
	}
}
