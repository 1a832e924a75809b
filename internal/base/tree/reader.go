package tree

import "encoding/binary"

// Reader reads one state. Values alias the tree and must not be changed.
type Reader struct {
	root  *node
	pages *PageCache // nil: all pages are in memory

	access *access
}

// Get returns the value of k.
func (r Reader) Get(k Key) ([]byte, bool) {
	n := r.leaf(k)
	if n == nil || n.kind != bucket && n.key != k {
		return nil, false
	}
	if n.kind != bucket {
		return r.value(n, k), true
	}
	at, found := seek(n.data, k)
	if !found {
		return nil, false
	}
	_, val, _ := pairAt(n.data, at)
	return val, true
}

// Scan calls yield for every pair from lo to hi, both included, in key order, until it returns false.
func (r Reader) Scan(lo, hi Key, yield func(k Key, val []byte) bool) {
	r.leaves(lo, hi, func(n *node) bool {
		if n.kind != bucket {
			return yield(n.key, r.value(n, hi))
		}
		return n.scanBucket(lo, hi, yield)
	})
}

// ScanBut is Scan without the pages for which skip returns true, given their length. It does not read those.
func (r Reader) ScanBut(lo, hi Key, skip func(k Key, size int) bool, yield func(k Key, val []byte) bool) {
	if r.root != nil && lo.Compare(hi) <= 0 {
		r.scanBut(r.root, lo, hi, skip, yield)
	}
}

func (r Reader) scanBut(n *node, lo, hi Key, skip func(k Key, size int) bool, yield func(k Key, val []byte) bool) bool {
	switch {
	case n.kind == bucket:
		return n.scanBucket(lo, hi, yield)
	case n.kind != inner:
		outside := lo.Compare(n.key) > 0 || n.key.Compare(hi) > 0
		if outside || (n.kind == paged && skip(n.key, int(n.size-pairHead))) {
			return true
		}
		return yield(n.key, r.value(n, n.key)) // the next ones may be skipped
	}
	from, to := n.slot().digitsIn(lo, hi)
	for i := from; i <= to; i++ {
		if n.hasOnlyPages() { // its size tells all about its leaves, so they need not come from the index
			k := n.slot().child(i).prefix
			if !skip(k, ValueMax) && !yield(k, r.value(r.child(n, i), k)) {
				return false
			}
		} else if kid := r.child(n, i); kid != nil && !r.scanBut(kid, lo, hi, skip, yield) {
			return false
		}
	}
	return true
}

// scanBucket is Scan for a bucket. It reports whether later leaves are wanted.
func (n *node) scanBucket(lo, hi Key, yield func(k Key, val []byte) bool) bool {
	for at, _ := seek(n.data, lo); at < len(n.data); {
		k, val, next := pairAt(n.data, at)
		if k.Compare(hi) > 0 || !yield(k, val) {
			return false
		}
		at = next
	}
	return true
}

// Keys is Scan without values: it reads no pages.
func (r Reader) Keys(lo, hi Key, yield func(k Key) bool) {
	r.leaves(lo, hi, func(n *node) bool {
		if n.kind != bucket {
			return yield(n.key)
		}
		return n.scanBucket(lo, hi, func(k Key, _ []byte) bool { return yield(k) })
	})
}

// Has reports whether there is a pair with a key. It reads no page.
func (r Reader) Has(k Key) bool {
	n := r.leaf(k)
	if n == nil || n.kind != bucket {
		return n != nil && n.key == k
	}
	_, found := seek(n.data, k)
	return found
}

// FromEnd returns the key from lo to hi, both included, after which the range has so many more; false if it has too few. It reads no pages.
func (r Reader) FromEnd(lo, hi Key, more int) (k Key, ok bool) {
	if r.root == nil {
		return k, false
	}
	return r.fromEnd(r.root, lo, hi, &more)
}

func (r Reader) fromEnd(n *node, lo, hi Key, more *int) (k Key, ok bool) {
	if n.kind != inner {
		var keys []Key
		Reader{root: n}.Keys(lo, hi, func(k Key) bool {
			keys = append(keys, k)
			return true
		})
		if *more < len(keys) {
			return keys[len(keys)-1-*more], true
		}
		*more -= len(keys)
		return k, false
	}
	if from, to := n.slot().digitsIn(lo, hi); from > to {
		return k, false
	}
	for i := 15; i >= 0 && !ok; i-- {
		if kid := r.child(n, i); kid != nil {
			k, ok = r.fromEnd(kid, lo, hi, more)
		}
	}
	return k, ok
}

// Away reports whether a page from lo to hi, both included, is not in memory.
func (r Reader) Away(lo, hi Key) (away bool) {
	r.leaves(lo, hi, func(n *node) bool {
		away = n.kind == paged && n.page.Load() == nil
		return !away
	})
	return away
}

// PageHead is the length of what precedes the page in the encoding of its leaf.
const PageHead = 1 + pairHead

// AppendPageHead appends what precedes the page in the encoding of its leaf.
func AppendPageHead(b []byte, k Key) []byte {
	return binary.BigEndian.AppendUint16(k.Append(append(b, tagLeaf)), ValueMax)
}

// leaves calls yield for every leaf that may have keys from lo to hi, in key order, until it returns false.
func (r Reader) leaves(lo, hi Key, yield func(*node) bool) {
	if r.root != nil && lo.Compare(hi) <= 0 {
		r.leavesOf(r.root, lo, hi, yield)
	}
}

func (r Reader) leavesOf(n *node, lo, hi Key, yield func(*node) bool) bool {
	switch n.kind {
	case single, paged:
		return lo.Compare(n.key) > 0 || n.key.Compare(hi) > 0 || yield(n)
	case bucket:
		return yield(n)
	case inner:
	}
	from, to := n.slot().digitsIn(lo, hi)
	for i := from; i <= to; i++ {
		if kid := r.child(n, i); kid != nil && !r.leavesOf(kid, lo, hi, yield) {
			return false
		}
	}
	return true
}

// Len returns the number of pairs.
func (r Reader) Len() uint64 {
	if r.root == nil {
		return 0
	}
	return r.root.count
}

// Size returns the bytes of all encoded pairs.
func (r Reader) Size() uint64 {
	if r.root == nil {
		return 0
	}
	return r.root.size
}

// Count returns the number of pairs from lo to hi, both included. Its cost depends on the edges of the range, not on what is inside.
func (r Reader) Count(lo, hi Key) (count uint64) {
	n := r.root
	if n == nil || lo.Compare(hi) > 0 {
		return 0
	}
	if n.kind != inner {
		r.Keys(lo, hi, func(Key) bool {
			count++
			return true
		})
		return count
	}
	if n.slot().within(lo, hi) {
		return n.count
	}
	from, to := n.slot().digitsIn(lo, hi)
	if from > to {
		return 0
	}
	kids := r.access.children(n) // also those outside the range: callers count to load what a change will need
	for _, kid := range kids[from : to+1] {
		count += Reader{root: kid, access: r.access}.Count(lo, hi)
	}
	return count
}
