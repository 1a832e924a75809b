package tree

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"sync"
)

// Index has what Changes emitted for the states that are Stored, in versions as a PageStore has. Its methods are safe on any goroutine.
type Index interface {
	// Records calls yield for the records from one key to another, both included, in key order, until it returns false.
	Records(version uint64, from, to []byte, yield func(key, record []byte) bool) (older uint64, err error)
	// Small is Records for pairs. It may leave out whole pages.
	Small(version uint64, from, to []byte, yield func(key, value []byte) bool) (older uint64, err error)
}

// DamageError says which keys of the store do not have what they should.
type DamageError struct {
	From, To []byte // both included
	Records  bool   // the keys are those of records, not of pairs
	Err      error
}

func (e *DamageError) Error() string { return e.Err.Error() }

// Unwrap returns the reason.
func (e *DamageError) Unwrap() error { return e.Err }

func lostPairs(s slot, err error) *DamageError {
	return &DamageError{From: s.prefix.Append(nil), To: s.last().Append(nil), Err: err}
}

// UseIndex lets all stored subtrees leave memory, not only pages. It comes before any other use of the cache.
func (c *PageCache) UseIndex(index Index) { c.index = index }

// Open returns the stored state that has a stub. It reads only what never leaves memory. The error is a *LostPageError if that is lost.
func (c *PageCache) Open(stub []byte) (s *Snapshot, err error) {
	defer CatchLoss(&err)
	var root *node
	if len(stub) > 0 {
		in := stubs{rest: stub}
		if root = in.next(slot{}, c); in.bad || len(in.rest) > 0 {
			return nil, &LostPageError{Err: errRecord}
		}
		if lost := c.readPairs([]*node{root}, func(int) slot { return slot{} }); lost != nil {
			return nil, &LostPageError{Err: lost}
		}
	}
	s = newSnapshot(root, c)
	s.Reader().Has(Key{})
	if c.last != (Key{}).last(0) {
		s.Reader().Scan(c.last, Key{}.last(0), func(Key, []byte) bool { return true })
	}
	c.watch(s)
	return s, nil
}

// CatchLoss turns the panic about a lost page into an error. The caller defers it.
func CatchLoss(err *error) {
	switch lost := recover().(type) {
	case nil:
	case *LostPageError:
		*err = lost
	default:
		panic(lost)
	}
}

// unread stands for a small leaf that nobody has needed since its parent came from the index. The
// leaves of a node may be sixteen files with 32 KiB, of which a listing needs one inode. Only stored
// nodes have such children.
var unread = new(node)

// allDigits asks for all children of a node.
const allDigits = -1

// fewLeaves are read with their parent, such as a directory between larger files. A change to any
// of these files needs them, and would otherwise send its whole batch to the background.
const fewLeaves = 2

func smallLeaves(kids *[16]*node) (count int) {
	for _, kid := range kids {
		if kid.lacksPairs() {
			count++
		}
	}
	return count
}

// suffice reports whether a node's children in memory include the one at a digit.
func (n *node) suffice(kids *[16]*node, digit int) bool {
	if digit == allDigits {
		return kids != nil && (!n.stored.Load() || !slices.Contains(kids[:], unread))
	}
	return kids != nil && kids[digit] != unread
}

// load is childrenFor for a node whose children do not suffice, and keeps them in memory. Readers
// that miss it together wait for the first one.
func (c *PageCache) load(n *node, digit int, repair bool) *[16]*node {
	mine := new(sync.WaitGroup)
	mine.Add(1)
	defer mine.Done()
	for first, busy := c.loading.LoadOrStore(n, mine); busy; first, busy = c.loading.LoadOrStore(n, mine) {
		first.(*sync.WaitGroup).Wait()
	}
	defer c.loading.Delete(n)
	had := n.kids.Load()
	if n.suffice(had, digit) {
		return had
	}
	if had != nil || c.pins(n) { // after a second miss, more are likely
		digit = allDigits
	}
	for {
		kids, again, err := c.obtain(n, had, digit, repair)
		if err == nil {
			n.kids.Store(kids)
			c.grow(bytesOf(kids)-bytesOf(had), sweepSlack)
			return kids
		}
		if !again {
			panic(&LostPageError{n.key, err})
		}
	}
}

// obtain returns the children that a node had, and those that load wants: from the store, and what
// that has lost from elsewhere. After an error, again is as with Mend.
func (c *PageCache) obtain(n *node, had *[16]*node, digit int, repair bool) (kids *[16]*node, again bool, err error) {
	kids, lost := c.readRecord(n)
	if lost == nil {
		if smallLeaves(kids) <= fewLeaves {
			digit = allDigits
		}
		for i, kid := range kids {
			if had != nil && had[i] != unread {
				kids[i] = had[i]
			} else if digit != allDigits && digit != i && kid.lacksPairs() {
				kids[i] = unread
			}
		}
		lost = c.readPairs(kids[:], n.slot().child)
	}
	switch {
	case lost == nil:
		return kids, false, nil
	case !repair:
		return nil, false, lost
	case kids == nil:
		whole, again := c.fetch(n.slot(), n.digest, lost)
		if whole == nil {
			return nil, again, lost
		}
		return whole.children(), false, nil
	}
	for i, kid := range kids {
		if kid.lacksPairs() {
			in := n.slot().child(i)
			if encoding, again := c.stored.Mend(in.prefix, kid.digest, lostPairs(in, lost.Err)); !kid.fill(encoding) {
				return nil, again, lost
			}
		}
	}
	return kids, false, nil
}

// readRecord returns the children of a node from the store. Small leaves still lack their pairs.
func (c *PageCache) readRecord(n *node) (kids *[16]*node, lost *DamageError) {
	own := n.slot().recordKey()
	for version := uint64(0); kids == nil; {
		older, err := c.index.Records(version, own, own, func(_, record []byte) bool {
			if all, size, count := c.parseRecord(n, record); size == n.size && count == n.count {
				kids = all // else another version may have the right one
			}
			return false
		})
		if kids == nil && (err != nil || older == 0) {
			return nil, &DamageError{From: own, To: own, Records: true, Err: cmp.Or(err, errNowhere)}
		}
		version = older
	}
	return kids, nil
}

func anyLackPairs(nodes []*node) bool { return slices.ContainsFunc(nodes, (*node).lacksPairs) }

// readPairs gives the small leaves among neighboring nodes their pairs, with one search for each row of leaves.
func (c *PageCache) readPairs(nodes []*node, slotOf func(i int) slot) *DamageError {
	for first := range nodes {
		if !nodes[first].lacksPairs() {
			continue
		}
		last := first
		for i := first; i < len(nodes) && (nodes[i] == nil || nodes[i].kind != inner); i++ {
			if nodes[i].lacksPairs() {
				last = i
			}
		}
		from, to := slotOf(first).prefix.Append(nil), slotOf(last).last().Append(nil)
		for version := uint64(0); anyLackPairs(nodes[first : last+1]); {
			pages := last - first
			at, encoding := first, append(make([]byte, 0, 1+leafMax), tagLeaf)
			finish := func() {
				if nodes[at].lacksPairs() {
					nodes[at].fill(encoding)
				}
				encoding = encoding[:1]
			}
			older, err := c.index.Small(version, from, to, func(key, value []byte) bool {
				if len(key) != KeyLen || len(value) >= PageMin {
					pages--
					return pages >= 0 // else the version is another state's here, and may have a large file
				}
				k := ParseKey(key)
				for ; at < last && !slotOf(at).has(k); at++ {
					finish()
				}
				encoding = appendPair(encoding, k, value)
				if at == last { // a look at the next pair could cost another read
					return uint64(len(encoding)) <= nodes[last].size
				}
				return len(encoding) <= 1+leafMax
			})
			if finish(); anyLackPairs(nodes[first:last+1]) && (err != nil || older == 0) {
				return &DamageError{From: from, To: to, Err: cmp.Or(err, errNowhere)}
			}
			version = older
		}
	}
	return nil
}

// fetch returns the node in a slot from elsewhere; nil if it was not to be had. Encodings have no sizes, so it needs the children, too, unless the
// store has the node's record.
func (c *PageCache) fetch(in slot, d Digest, why *DamageError) (n *node, again bool) {
	encoding, again := c.stored.Mend(in.prefix, d, why)
	if len(encoding) == 0 || sha256.Sum256(encoding) != d {
		return nil, again
	}
	if encoding[0] == tagLeaf {
		if n, _ = parseLeaf(nobodys, encoding[1:], in); n != nil {
			n.storedAs(d)
			if c.covers(n) {
				n.page.Store(nil) // the store is asked for it when somebody needs it
			}
		}
		return n, false
	}
	at, digests, err := parseInner(encoding, in)
	if err != nil {
		return nil, false
	}
	n = newInner(nobodys, at.prefix, at.digits)
	n.storedAs(d)
	n.cache = c
	if own := at.recordKey(); !bytes.Equal(own, why.From) && c.measure(n) {
		n.kids.Store(nil)
		return n, false
	}
	for i, digest := range digests {
		if digest == nil {
			continue
		}
		kid, again := c.fetch(at.child(i), *digest, why)
		if kid == nil {
			return nil, again
		}
		n.adopt(kid)
	}
	return n, false
}

// measure sets the size and count of a node from its record, and reports whether the store has that.
func (c *PageCache) measure(n *node) bool {
	own := n.slot().recordKey()
	_, _ = c.index.Records(0, own, own, func(_, record []byte) bool { // the count tells
		_, n.size, n.count = c.parseRecord(n, record)
		return false
	})
	return n.count > 0
}

// Check reads a part of a stored state, whatever of it is in memory, and compares it with its digests. The part begins after so many bytes of pairs,
// and has about size bytes. It returns the first key that is not stored as it should be, and why.
func (s *Snapshot) Check(after, size uint64) (Key, error) {
	root := s.root.Load()
	if root == nil || root.kind != inner {
		return Key{}, nil // a start reads it
	}
	k, lost := s.pages.check(root, after, after+size)
	if lost != nil {
		return k, fmt.Errorf("reading the stored state: %w", lost)
	}
	return k, nil
}

func (c *PageCache) check(n *node, from, to uint64) (Key, *DamageError) {
	kids, lost := c.readRecord(n)
	if lost == nil {
		lost = c.readPairs(kids[:], n.slot().child)
	}
	if lost != nil {
		return n.key, lost
	}
	var pages []*node
	at := uint64(0)
	for _, kid := range kids {
		if kid == nil {
			continue
		}
		switch start := at; {
		case start >= to || start+kid.size <= from:
		case kid.kind == inner:
			if k, lost := c.check(kid, from-min(from, start), to-start); lost != nil {
				return k, lost
			}
		case kid.kind == paged:
			pages = append(pages, kid)
		}
		at += kid.size
	}
	return c.checkPages(pages)
}

// checkPages compares some stored pages, which are in order, with their digests.
func (c *PageCache) checkPages(pages []*node) (Key, *DamageError) {
	encoding := make([]byte, 0, nodeLenMax)
	for version := uint64(0); len(pages) > 0; {
		first := pages[0]
		older, err := c.stored.Pairs(version, first.key, pages[len(pages)-1].key, func(k Key, value []byte) bool {
			if encoding = appendPair(append(encoding[:0], tagLeaf), k, value); k != pages[0].key || sha256.Sum256(encoding) != pages[0].digest {
				return false
			}
			pages = pages[1:]
			return len(pages) > 0
		})
		switch {
		case len(pages) == 0 || pages[0] != first:
			version = 0
		case err != nil || older == 0:
			return first.key, lostPairs(slot{first.key, nibbles}, cmp.Or(err, errNowhere))
		default:
			version = older
		}
	}
	return Key{}, nil
}
