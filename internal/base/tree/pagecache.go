package tree

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
)

// PageCache bounds the memory for the pages of a tree. A page that is stored elsewhere may leave memory, and is read again when
// somebody needs it. A tree without a PageCache keeps all its pages in memory.
type PageCache struct {
	stored  PageStore
	index   Index    // nil: only pages leave memory
	scratch *scratch // nil: the caller fills the index
	nodes   nodeRoom
	last    Key           // no page after it leaves memory
	limit   atomic.Int64  // pages
	size    atomic.Uint64 // bytes of the last snapshot
	reads   atomic.Uint64
	loading sync.Map                           // nodes whose children are being read, each with a *sync.WaitGroup
	each    func(n int, do func(i int))        // see ReadInParallel
	sum     func(heads, pages []byte) []Digest // see HashPagesWith
	apart   func(walk func())                  // see WalkApart

	thinning sync.Mutex // taken before mu
	mu       sync.Mutex
	resident resident
	newest   uint64 // bytes of the newest stored state
	lost     uint64 // bytes of leaves that stored states have lost since the last search for replaced pages
}

// PageStore has the pairs of the trees whose snapshots are Stored, as long as somebody uses such a snapshot or a later state of its tree.
type PageStore interface {
	// Pairs calls yield for the stored pairs from one key to another, both included, in key order, until it returns false. The value
	// is valid during the call. version 0 is the newest stored state; older is the one before, 0 if there is none. Versions that nobody
	// needs may go meanwhile, so an age would not tell which one comes next. If the first key is missing, there may be no pairs at all.
	Pairs(version uint64, from, to Key, yield func(k Key, value []byte) bool) (older uint64, err error)
	// Mend returns the leaf of a page that Pairs does not give as it was, because of why; nil if it was not to be had. Then again says
	// whether it is worth another try, with Pairs first.
	Mend(k Key, leaf Digest, why error) (encoding []byte, again bool)
}

// LostPageError is the value of the panic that ends a read of a page that is neither in memory nor stored as it was.
type LostPageError struct {
	Key Key
	Err error
}

func (e *LostPageError) Error() string {
	return fmt.Sprintf("page %x of the state cannot be read: %v", e.Key.Append(nil), e.Err)
}

// LostPage returns the key, for callers that do not know the package.
func (e *LostPageError) LostPage() []byte { return e.Key.Append(nil) }

// Unwrap returns the reason.
func (e *LostPageError) Unwrap() error { return e.Err }

var errNowhere = errors.New("no stored state has it as it was")

// readAhead is how many pages are read from the store at a time if all of them are needed.
const readAhead = 64

// damagedMost is how many pages after a lost one are not looked for in the store first: as many as share a block with it.
const damagedMost = 8

// NewPageCache makes a cache that takes about so many bytes for stored pages and for the nodes of those that have left memory. All
// pages after the key last stay.
func NewPageCache(stored PageStore, last Key, bytes uint64) *PageCache {
	c := &PageCache{stored: stored, last: last}
	c.limit.Store(pagesIn(bytes))
	return c
}

func pagesIn(bytes uint64) int64 { return int64(min(bytes/ValueMax, 1<<40)) }

// Resize changes how many bytes the cache takes. Pages and nodes that no longer fit leave memory
// at once. It is safe on any goroutine.
func (c *PageCache) Resize(bytes uint64) {
	if before := c.limit.Swap(pagesIn(bytes)); pagesIn(bytes) < before {
		c.grow(0, 0)
		c.admit(nil)
	}
}

// covers reports whether a leaf has a page that may leave memory once it is stored.
func (c *PageCache) covers(n *node) bool {
	return c != nil && n.kind == paged && n.key.Compare(c.last) <= 0
}

// Reads returns how many pages have been read from the store. It is safe on any goroutine.
func (c *PageCache) Reads() uint64 { return c.reads.Load() }

// value returns the value of a leaf with one pair. The pages after it are needed, too, up to the key last.
func (r Reader) value(n *node, last Key) []byte {
	if n.kind != paged {
		return n.data
	}
	page := n.page.Load()
	if page == nil {
		page = r.load(n, last)
	} else if r.pages != nil && !n.used.Load() {
		n.used.Store(true)
	}
	return page[:n.size-pairHead]
}

// load returns a page that is not in memory.
func (r Reader) load(n *node, last Key) *[ValueMax]byte {
	r.access.mayWait()
	if r.pages == nil {
		panic(&LostPageError{n.key, errors.New("it left memory, and the tree has no store")})
	}
	for last = r.access.readUpTo(n.key, last); ; {
		page, err := r.find(n, last)
		again := false
		if err != nil && r.access.repairs() {
			page, again = r.mend(n, err)
		}
		if page != nil {
			return page
		}
		if !again {
			panic(&LostPageError{n.key, err})
		}
	}
}

// mend returns a page that the store has lost; nil if it was not to be had.
func (r Reader) mend(n *node, why error) (page *[ValueMax]byte, again bool) {
	encoding, again := r.pages.stored.Mend(n.key, n.digest, why)
	if encoding == nil || sha256.Sum256(encoding) != n.digest {
		return nil, again
	}
	page = newPage(encoding[1+pairHead:])
	n.page.Store(page)
	n.replaceRun(page)
	if n.stored.Load() { // else this is the only copy, and markStored admits it
		r.pages.admit([]*node{n})
	}
	return page, false
}

// find returns a page from the store, and takes it into memory together with those after it.
func (r Reader) find(n *node, last Key) (page *[ValueMax]byte, err error) {
	page = r.findLogged(n, last)
	if page != nil {
		return page, nil
	}
	var came []*node
	batch := pageBatch{cache: r.pages, hashed: func(m *node, value []byte, d Digest) {
		if d != m.digest {
			return
		}
		p := newPage(value)
		if m.page.CompareAndSwap(nil, p) {
			came = append(came, m)
		}
		if m == n {
			page = p
		}
	}}
	for version := uint64(0); page == nil; {
		older, err := r.pages.stored.Pairs(version, n.key, last, func(k Key, value []byte) bool {
			m := n
			if k != n.key {
				m = r.leaf(k)
			}
			away := m != nil && m.kind == paged && m.key == k && m.page.Load() == nil
			if m == n || away {
				batch.add(m, value)
			}
			promising := page != nil || slices.Contains(batch.leaves, n)
			return promising && len(came)+len(batch.leaves) < readAhead
		})
		batch.flush()
		if page == nil && (err != nil || older == 0) {
			if run := n.run.Load(); run != nil {
				return r.readAlone(n, run)
			}
			return nil, cmp.Or(err, errNowhere)
		}
		version = older
	}
	r.pages.reads.Add(uint64(len(came)))
	r.pages.admit(came)
	return page, nil
}

// Rescue is Scan for a part of the store that may be damaged. It returns an error at the first page that is lost.
func (r Reader) Rescue(lo, hi Key, yield func(k Key, val []byte) bool) (lost *LostPageError) {
	defer func() {
		if stop := recover(); stop != nil {
			if lost, _ = stop.(*LostPageError); lost == nil {
				panic(stop)
			}
		}
	}()
	var why error // of the last page that the store has lost
	after := 0
	r.leaves(lo, hi, func(n *node) bool {
		if n.kind == paged {
			page := n.page.Load()
			if page == nil && why != nil && after < damagedMost { // a damaged block can take seconds to read
				page, _ = r.mend(n, why)
				after++
			}
			if page == nil {
				if page, why = r.find(n, hi); why != nil {
					page, _ = r.mend(n, why)
					after = 0
				}
			}
			if page == nil {
				lost = &LostPageError{n.key, why}
				return false
			}
			return yield(n.key, page[:n.size-pairHead])
		}
		if n.kind == single {
			return yield(n.key, n.data)
		}
		return n.scanBucket(lo, hi, yield)
	})
	return lost
}

// PutStored is Put for a pair that the page store has.
func (t *Tree) PutStored(k Key, val []byte) {
	t.Put(k, val)
	if n := t.root.leaf(k); t.pages.covers(n) {
		n.storedAs(rootDigest(n))
		t.pages.admit([]*node{n})
		val = nil
	}
	t.mustSpill(k, nodeSize+len(val))
}
