package tree

import (
	"container/heap"
	"errors"
	"fmt"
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

// Restore replaces the content by the one with the given root. fetch is given the digests of further nodes that are needed, and
// returns at least one of the nodes requested so far, each once, in any order. Nodes of the current content are not requested:
// kept is told how many bytes of pairs were reused, each time some were. each, unless nil, is given all pairs of the new content
// in key order, as they arrive; after an error they are invalid. With a PageCache, the page of a new pair then leaves memory, and
// must be in the page store when Restore has returned. Restore verifies that the tree is canonical. After an error the
// old content is kept. Snapshots of this tree stay valid.
func (t *Tree) Restore(root Digest, fetch func(more []Digest) ([]Node, error), kept func(bytes uint64), each func(k Key, val []byte) error) error {
	return t.RestoreSince(nil, root, fetch, kept, each)
}

// RestoreSince is Restore for a caller that has the pairs of an earlier snapshot, whose Root is known. each, which must not be nil, is given the changes since
// then, as by Diff, and some small pairs beside them. So its cost is that of the changes.
func (t *Tree) RestoreSince(since *Snapshot, root Digest, fetch func(more []Digest) ([]Node, error), kept func(bytes uint64), each func(k Key, val []byte) error) error {
	if t.pages != nil && t.pages.scratch != nil {
		return t.restoreToScratch(root, fetch, kept)
	}
	t.epoch++ // so that finish recognizes the nodes made here
	local := larger(t.root, t.came)
	r := restorer{epoch: t.epoch, old: Reader{root: local, pages: t.pages}, fetch: fetch, kept: kept, asked: make(map[Digest]*wanted, askedMax), absent: new(node)}
	t.asked = r.asked
	defer func() { t.asked = nil }()
	r.teller = teller{each: each, resumes: t.resumes}
	if since != nil {
		r.since = since.root.Load()
	}
	var err error
	if root != emptyDigest() {
		r.root, r.path = r.absent, []place{{&r.root, 0}}
		if err = r.run(&wanted{digest: root, local: local, into: &r.root}); err == nil {
			err = r.finish(r.root)
		} else if t.resumes {
			t.came = larger(t.came, r.salvage(r.root))
		}
	}
	if err == nil {
		err = r.removeBefore(nil)
	}
	if err != nil {
		return fmt.Errorf("tree: restore %x: %w", root[:4], err)
	}
	t.root, t.came = r.root, nil
	t.epoch++
	return nil
}

// ResumeRestores makes a Restore go on where failed ones have stopped. The pages that each was given must stay in the page store, then:
// each only gets pairs that were fetched.
func (t *Tree) ResumeRestores() { t.resumes = true }

// larger returns the node with more content.
func larger(a, b *node) *node {
	if a == nil || b != nil && b.size > a.size {
		return b
	}
	return a
}

// salvage removes from a node what has not come, or is not stored yet. The others may be local content of the next Restore, which finds
// them by their digests.
func (r *restorer) salvage(n *node) *node {
	switch {
	case n == r.absent:
		return nil
	case n.epoch != r.epoch:
		return n
	case n.kind != inner:
		if r.old.pages.covers(n) && n.page.Load() != nil {
			return nil
		}
		return n
	}
	whole, kids := true, n.children()
	for i, kid := range kids {
		if kid == nil {
			continue
		}
		if kid = r.salvage(kid); kid != nil {
			n.size, n.count = n.size+kid.size, n.count+kid.count
		}
		whole = whole && kid != nil && kid.state.Load() == hashed
		kids[i] = kid
	}
	if n.count == 0 || whole && n.size <= leafMax { // finish would refuse it
		return nil
	}
	if !whole {
		n.state.Store(unhashed)
	}
	return n
}

// Distrust discards all cached digests, so the next Root or Restore hashes all content again. This finds corrupted memory, and
// Restore repairs it. The cost depends on the number of nodes, not on their content. Snapshots are not affected.
func (t *Tree) Distrust() {
	t.root = t.root.withoutDigests()
}

// withoutDigests returns copies of the nodes over the same bytes. Their epoch is no writer's, so the writer copies them before it
// changes anything.
func (n *node) withoutDigests() *node {
	if n == nil {
		return nil
	}
	if n.kind != inner {
		m := &node{kind: n.kind, epoch: nobodys, size: n.size, count: n.count, key: n.key, data: n.data}
		if n.kind == paged {
			m.page.Store(n.page.Load())
		}
		if n.kind == paged && m.page.Load() == nil { // each read from the store compares the page with this digest
			m.digest = n.digest
			m.state.Store(hashed)
		}
		return m
	}
	kids := n.kids.Load()
	if !n.suffice(kids, allDigits) { // each read from the index compares it with its digest
		n.kids.Store(nil)
		return n
	}
	m := newInner(nobodys, n.key, int(n.depth))
	m.size, m.count = n.size, n.count
	for i, kid := range kids {
		m.children()[i] = kid.withoutDigests()
	}
	return m
}

// wanted is a missing node: its digest, the digits that all its keys begin with, the local content below that prefix (or more),
// and where to put the node.
type wanted struct {
	slot
	digest Digest
	local  *node
	into   **node
}

type restorer struct {
	teller
	epoch  uint64
	old    Reader // pages that stay may have left memory
	fetch  func(more []Digest) ([]Node, error)
	kept   func(bytes uint64)
	h      hasher
	root   *node
	absent *node              // placeholder for missing nodes
	todo   lowestFirst        // not requested yet
	asked  map[Digest]*wanted // requested but not received; no node occurs twice in a tree
	more   []Digest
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

// run finds a node and everything below it. It requests more nodes while others are under way.
func (r *restorer) run(root *wanted) error {
	heap.Push(&r.todo, root)
	for {
		if err := r.ask(); err != nil {
			return err
		}
		if err := r.tell(); err != nil || len(r.asked) == 0 {
			return err
		}
		nodes, err := r.fetch(r.more)
		if err != nil {
			return fmt.Errorf("fetch nodes: %w", err)
		}
		if len(nodes) == 0 {
			return errSilent
		}
		for _, n := range nodes {
			w, ok := r.asked[n.Digest]
			if !ok {
				return fmt.Errorf("node %x: %w", n.Digest[:4], errUnasked)
			}
			delete(r.asked, n.Digest)
			if err := r.take(w, n.Encoding); err != nil {
				return fmt.Errorf("node %x: %w", n.Digest[:4], err)
			}
		}
	}
}

// ask takes missing nodes from the local content where it has them, and requests the others.
func (r *restorer) ask() error {
	r.more = r.more[:0]
	for len(r.asked) < askedMax && len(r.todo) > 0 {
		w := heap.Pop(&r.todo).(*wanted)
		if w.local = w.local.below(w.prefix, w.digits); w.local != nil && r.h.digest(w.local) == w.digest {
			*w.into = w.local
			r.kept(w.local.size)
			continue
		}
		if _, twice := r.asked[w.digest]; twice {
			return errShape
		}
		r.asked[w.digest] = w
		r.more = append(r.more, w.digest)
	}
	return nil
}

// take decodes a node and puts it in its place.
func (r *restorer) take(w *wanted, b []byte) error {
	var n *node
	var err error
	if len(b) > 0 && b[0] == tagLeaf {
		n, err = parseLeaf(r.epoch, b[1:], w.slot)
	} else {
		n, err = r.takeInner(b, w)
	}
	if err != nil {
		return err
	}
	n.digest = w.digest
	n.state.Store(hashed)
	*w.into = n
	return nil
}

// finish computes the totals of the new inner nodes, once all their children are there.
func (r *restorer) finish(n *node) error {
	if n.kind != inner || n.epoch != r.epoch {
		return nil
	}
	for _, kid := range n.children() {
		if kid == nil {
			continue
		}
		if err := r.finish(kid); err != nil {
			return err
		}
		n.size, n.count = n.size+kid.size, n.count+kid.count
	}
	if n.size <= leafMax {
		return errShape
	}
	return nil
}

func (r *restorer) takeInner(b []byte, w *wanted) (*node, error) {
	own, digests, err := parseInner(b, w.slot)
	if err != nil {
		return nil, err
	}
	n := newInner(r.epoch, own.prefix, own.digits)
	for i, digest := range digests {
		if digest != nil {
			n.children()[i] = r.absent
			heap.Push(&r.todo, &wanted{own.child(i), *digest, w.local, &n.children()[i]})
		}
	}
	return n, nil
}

// below returns the topmost node all of whose keys begin with the first n digits of prefix, nil if there is none.
func (n *node) below(prefix Key, digits int) *node {
	for n != nil {
		if n.kind != inner {
			if n.anyKey().first(digits) != prefix || n.kind == bucket && n.lastKey().first(digits) != prefix {
				return nil
			}
			return n
		}
		depth := int(n.depth)
		if depth >= digits {
			if n.key.first(digits) != prefix {
				return nil
			}
			return n
		}
		n = n.child(prefix.nibble(depth))
	}
	return nil
}

// lastKey returns the greatest key of a bucket.
func (n *node) lastKey() Key {
	var k Key
	for at := 0; at < len(n.data); {
		k, _, at = pairAt(n.data, at)
	}
	return k
}
