package tree

import (
	"errors"
	"sync/atomic"
)

// access says what a reader or writer does about nodes and pages that have left memory. With nil
// it waits for the store, and for repairs.
type access struct {
	resident bool // it stops: see Tree.Try
	noRepair bool // see Tree.Background

	run atomic.Pointer[pageRun] // the pages that it read last
}

// pageRun is a row of pages that came from the store together.
type pageRun struct {
	next  Key // the one after them
	pages uint64
}

var (
	residentOnly = &access{resident: true}
	errAway      = errors.New("a node has left memory")
)

// Try runs a function that uses the tree, and stops it at the first node or page that is not in
// memory. If it was stopped, and may have changed something, the caller must roll the tree back.
func (t *Tree) Try(use func()) (done bool) {
	defer func(before *access) { t.access = before }(t.access)
	t.access = residentOnly
	return !t.Reader().Waits(func(Reader) { use() })
}

// Waits reports whether a function needs nodes or pages that are not in memory. It is stopped at
// the first one.
func (r Reader) Waits(read func(Reader)) (waits bool) {
	defer func() {
		if stop := recover(); stop != nil {
			if err, _ := stop.(error); !errors.Is(err, errAway) {
				panic(stop)
			}
			waits = true
		}
	}()
	r.access = residentOnly
	read(r)
	return false
}

// Background makes a fork read ahead, and in parallel (Reader.Each). Unless repair is set, it takes
// what the store lacks for lost: the store may have dropped the fork's version, which is no damage.
func (t *Tree) Background(repair bool) { t.access = &access{noRepair: !repair} }

// ReadInParallel lets trees in the background overlap their reads. each calls do for all numbers
// below n, on any goroutines, and waits for that. It comes before any use of the cache.
func (c *PageCache) ReadInParallel(each func(n int, do func(i int))) { c.each = each }

// Each calls read for all numbers below n. In the background the calls may overlap, so that the
// disk gets several reads at once: none may write what another one uses.
func (r Reader) Each(n int, read func(i int)) {
	if r.access == nil || r.access.resident || r.pages == nil || r.pages.each == nil {
		for i := range n {
			read(i)
		}
		return
	}
	lost := make([]error, n)
	r.pages.each(n, func(i int) {
		defer CatchLoss(&lost[i])
		read(i)
	})
	for _, err := range lost {
		if err != nil {
			panic(err)
		}
	}
}

// mayWait comes before each use of the store.
func (a *access) mayWait() {
	if a != nil && a.resident {
		panic(errAway)
	}
}

func (a *access) repairs() bool { return a == nil || !a.noRepair }

// aheadGrowth is by how much each read of consecutive pages exceeds the one before.
const aheadGrowth = 16

// readUpTo returns the last key to read when the pages from first to last are needed. Operations
// that move pages take them one by one, and must not pay a seek for each.
func (a *access) readUpTo(first, last Key) Key {
	if a == nil || first.Hi != last.Hi || first.Lo > ^uint64(0)-readAhead {
		return last
	}
	pages := min(last.Lo-first.Lo, readAhead-1) + 1
	if run := a.run.Load(); run != nil && run.next == first {
		pages = max(pages, min(aheadGrowth*run.pages, readAhead))
	}
	a.run.Store(&pageRun{Key{first.Hi, first.Lo + pages}, pages})
	return Key{first.Hi, max(last.Lo, first.Lo+pages-1)}
}

// children returns the children of an inner node, which it reads if they are away.
func (a *access) children(n *node) *[16]*node { return a.childrenFor(n, allDigits) }

// child returns the child of an inner node at a digit; nil if there is none.
func (r Reader) child(n *node, digit int) *node { return r.access.childrenFor(n, digit)[digit] }

// childrenFor is children, but those at other digits may be unread.
func (a *access) childrenFor(n *node, digit int) *[16]*node {
	if !n.used.Load() {
		n.used.Store(true)
	}
	if kids := n.kids.Load(); n.suffice(kids, digit) {
		return kids
	}
	a.mayWait()
	return n.cache.load(n, digit, a.repairs())
}
