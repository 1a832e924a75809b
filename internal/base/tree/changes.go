package tree

import (
	"bytes"
	"cmp"
	"slices"
)

// Writer takes the changes of a state for a PageStore with an Index. Pairs come in key order, and so do records. The slices are valid during the call.
type Writer interface {
	// Put sets a pair, or removes it if the value is nil.
	Put(key, value []byte) error
	// Adopt is Put for the page of a run at an index, which then stays where the log has it. It does
	// nothing unless it returns true.
	Adopt(key []byte, run Run, index int) (bool, error)
	// Drop removes the pairs from one key to another, both included.
	Drop(from, to []byte) error
	// PutRecord and DropRecords are the same for records.
	PutRecord(key, record []byte) error
	DropRecords(from, to []byte) error
}

// dropLeast is from how many pairs on a subtree is removed as a range, unread. Many short ranges would slow every read of the store.
const dropLeast = 256

// Changes tells a writer that has an earlier state (nil: the empty one) how this one differs. Its cost is that of what is new. Without pairs,
// the writer gets only records, and no page is read.
func (s *Snapshot) Changes(since *Snapshot, pairs bool, to Writer) error {
	c := changes{to: to, pairs: pairs, reader: s.Reader()}
	return c.between(since, s)
}

func (c *changes) between(since, s *Snapshot) error {
	rootDigest(since.top())
	s.Root()
	return c.nodes(since.top(), s.root.Load())
}

type changes struct {
	to       Writer
	pairs    bool
	newPages bool // only those that may leave memory, and are not stored
	reader   Reader
	h        hasher
	key      []byte
	record   []byte
}

// nodes tells the difference between two nodes that have the same keys of their trees. Either may be nil, or a part of a bucket.
func (c *changes) nodes(a, b *node) error {
	isInner := func(n *node) bool { return n != nil && n.kind == inner }
	switch {
	case a == b || a.sameDigest(b):
		return nil
	case !isInner(a) && !isInner(b):
		return c.leaves(a, b)
	case b == nil && a.count >= dropLeast:
		if err := c.to.Drop(a.key.Append(nil), a.slot().last().Append(nil)); err != nil {
			return err
		}
		return c.to.DropRecords(a.slot().firstRecord(), a.slot().recordKey())
	}
	top := around(a, b)
	if err := eachPart(top, a, b, c.nodes); err != nil {
		return err
	}
	switch {
	case isInner(b) && b.slot() == top:
		c.record = b.appendRecord(c.record[:0], &c.h)
		return c.to.PutRecord(top.recordKey(), c.record)
	case isInner(a) && a.slot() == top:
		return c.to.PutRecord(top.recordKey(), nil)
	}
	return nil
}

// around returns the smallest slot with all keys of two nodes, of which one may be nil.
func around(a, b *node) slot {
	first, last := cmp.Or(a, b).bounds()
	from, to := cmp.Or(b, a).bounds()
	digits := min(first.common(last), first.common(from), first.common(to))
	return slot{first.first(digits), digits}
}

// split returns a node's keys by the digit that follows a slot which has them all.
func (n *node) split(top slot) *[16]*node {
	if n != nil && n.kind == inner && n.slot() == top {
		return n.children()
	}
	parts := new([16]*node)
	switch {
	case n == nil:
	case n.kind != bucket:
		parts[n.key.nibble(top.digits)] = n
	default:
		for i := range parts {
			if data := pairsIn(n.data, top.child(i)); len(data) > 0 {
				parts[i] = &node{kind: bucket, data: data}
			}
		}
	}
	return parts
}

// pairsIn returns those pairs of a bucket that belong to a slot.
func pairsIn(data []byte, s slot) []byte {
	from, _ := seek(data, s.prefix)
	to := from
	for to < len(data) && s.has(ParseKey(data[to:])) {
		_, _, to = pairAt(data, to)
	}
	return data[from:to]
}

// leaves is nodes for leaves. Their digests differ, so a page among them is not what the other one has under its key.
func (c *changes) leaves(a, b *node) error {
	if !c.pairs {
		return nil
	}
	if adopted, err := c.adopt(a, b); adopted || err != nil {
		return err
	}
	var was, is []pair
	if a != nil && a.kind == paged {
		was = []pair{{key: a.key}}
	} else if a != nil {
		was = a.appendPairs(nil, Reader{})
	}
	if b != nil && c.newPages && b.kind == paged && (b.stored.Load() || !c.reader.pages.covers(b)) {
		was = slices.DeleteFunc(was, func(p pair) bool { return p.key == b.key })
	} else if b != nil {
		is = b.appendPairs(nil, c.reader)
	}
	return diffPairs(was, is, func(k Key, val []byte) error {
		c.key = k.Append(c.key[:0])
		return c.to.Put(c.key, val)
	})
}

// adopt is leaves for a new page that can stay where the log has it. It does nothing unless it
// returns true.
func (c *changes) adopt(a, b *node) (bool, error) {
	if b == nil || (a != nil && (a.kind == bucket || a.key != b.key)) {
		return false, nil
	}
	run := b.run.Load()
	if run == nil {
		return false, nil
	}
	c.key = b.key.Append(c.key[:0])
	return c.to.Adopt(c.key, run.Run, int(b.key.Lo-run.first))
}

// Records calls emit for the records from one key to another, both included, in key order.
func (s *Snapshot) Records(from, to []byte, emit func(key, record []byte) error) error {
	var h hasher
	var walk func(n *node) error
	walk = func(n *node) error {
		if n == nil || n.kind != inner {
			return nil
		}
		own := n.slot().recordKey()
		if bytes.Compare(own, from) < 0 || bytes.Compare(n.slot().firstRecord(), to) > 0 {
			return nil
		}
		for _, kid := range n.children() {
			if err := walk(kid); err != nil {
				return err
			}
		}
		if bytes.Compare(own, to) > 0 {
			return nil
		}
		return emit(own, n.appendRecord(nil, &h))
	}
	return walk(s.root.Load())
}

// Between calls emit for the pairs from one encoded key to another, both included, in key order. These may be beginnings of keys. The error is a
// *LostPageError if a page is lost.
func (s *Snapshot) Between(from, to []byte, emit func(key, value []byte) error) (err error) {
	padded := func(prefix []byte, with byte) Key {
		return ParseKey(append(bytes.Clone(prefix), bytes.Repeat([]byte{with}, KeyLen)...))
	}
	var key [KeyLen]byte
	if lost := s.Reader().Rescue(padded(from, 0), padded(to, 0xff), func(k Key, value []byte) bool {
		err = emit(k.Append(key[:0]), value)
		return err == nil
	}); lost != nil {
		return lost
	}
	return err
}
