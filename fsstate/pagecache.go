package fsstate

import (
	"bfsd/fsstate/internal/layout"
	"bfsd/internal/base/tree"
)

// PageStore has the pairs that Diff emitted, where the caller has stored them.
type PageStore interface {
	// Pairs calls yield for those from one key to another, both included, in key order, until yield returns false. version 0 is the
	// newest state that was stored; older is the one before, 0 if there is none. If the first key is missing, there may be no pairs at all.
	Pairs(version uint64, from, to []byte, yield func(key, value []byte) bool) (older uint64, err error)
	// Mend returns the encoding of a tree node, which has the pair that Pairs does not give as it was, because of why; nil if it was not to
	// be had. Then again says whether it is worth another try, with Pairs first.
	Mend(key []byte, digest [32]byte, why error) (node []byte, again bool)
}

// CachePages makes the file system keep only so many bytes of stored pages of files in memory. It reads the others when an operation
// needs them, and panics with a *LostPageError if that fails. It must come before the first Snapshot.
func (fs *FS) CachePages(stored PageStore, bytes uint64) {
	fs.pages.Store(tree.NewPageCache(pageStore{stored}, tree.Key{Hi: layout.InoMax, Lo: ^uint64(0)}, bytes)) // the rest is small, and often needed
	if scratch, ok := stored.(tree.Scratch); ok {
		fs.pages.Load().UseScratch(scratch)
	}
	fs.tree.CachePages(fs.pages.Load())
}

// PageReads returns how many pages were read because they had left memory. It is safe on any goroutine.
func (fs *FS) PageReads() uint64 {
	if c := fs.pages.Load(); c != nil {
		return c.Reads()
	}
	return 0
}

// LostPageError is the value of the panic that ends an operation if a stored page cannot be read.
type LostPageError = tree.LostPageError

// Stored says that the PageStore has this state, whose Root must be known. Its pages may then leave memory.
func (s *Snapshot) Stored() { s.sealed().Stored() }

type pageStore struct{ of PageStore }

// Pairs implements tree.PageStore.
func (p pageStore) Pairs(version uint64, from, to tree.Key, yield func(k tree.Key, value []byte) bool) (older uint64, err error) {
	return p.of.Pairs(version, from.Append(nil), to.Append(nil), func(key, value []byte) bool {
		return len(key) != tree.KeyLen || yield(tree.ParseKey(key), value)
	})
}

// Mend implements tree.PageStore.
func (p pageStore) Mend(k tree.Key, leaf tree.Digest, why error) (encoding []byte, again bool) {
	return p.of.Mend(k.Append(nil), leaf, why)
}
