package fsstate

import (
	"math"
	"slices"

	"bfsd/fsstate/internal/inodes"
	"bfsd/fsstate/internal/layout"
	"bfsd/fsstate/internal/posix"
	"bfsd/internal/fsop"
	"bfsd/internal/tree"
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

// Summaries calls emit, as Diff does, for what LoadStored needs of each page that may leave memory. It reads no pages.
func (s *Snapshot) Summaries(since *Snapshot, emit func(key, summary []byte) error) error {
	var before *tree.Snapshot
	if since != nil {
		before = since.sealed()
	}
	var key [tree.KeyLen]byte
	return s.sealed().Summaries(before, func(k tree.Key, summary []byte) error { return emit(k.Append(key[:0]), summary) })
}

// Away reports whether an encoded operation needs pages or nodes that are not in memory. Unless whole is set, the digest of a large
// result is enough.
func (fs *FS) Away(op []byte, whole bool) bool {
	if fs.tree.Reader().AllPages() {
		return false
	}
	away := false
	return fs.tree.Reader().Waits(func(r tree.Reader) {
		v := fs.state.reader(r)
		away = slices.ContainsFunc(v.needs(op, whole), func(pages [2]tree.Key) bool { return v.Away(pages[0], pages[1]) })
	}) || away
}

// Fetch reads the pages that an operation needs into memory. If that fails, the operation will find out.
func (s *Snapshot) Fetch(op []byte) { s.fetch(op, true) }

// FetchDigests is Fetch if the digest of a large result is enough.
func (s *Snapshot) FetchDigests(op []byte) { s.fetch(op, false) }

func (s *Snapshot) fetch(op []byte, whole bool) {
	defer func() {
		if err := recover(); err != nil {
			if _, lost := err.(*LostPageError); !lost {
				panic(err)
			}
		}
	}()
	v := s.view()
	for _, pages := range v.needs(op, whole) {
		v.Scan(pages[0], pages[1], func(tree.Key, []byte) bool { return true })
	}
}

// needs returns the ranges of pages whose content an operation needs: all that it reads, those that it changes in part, and those
// that it moves to a layer. It reads the nodes on the way there.
func (v reader) needs(op []byte, whole bool) (ranges [][2]tree.Key) {
	_, op = v.arrived(op)
	o, err := DecodeOp(op)
	if err != nil {
		return nil
	}
	v.touch(o)
	switch a := o.Args.(type) {
	case *Read:
		return v.needsToRead(&o.Cred, a, whole)
	case *CopyRange:
		return v.needsToCopy(a)
	case *GetXattr:
		var n inodes.Inode
		if in, h := v.viewOf(a.Object); in.Load(h, &n) == OK {
			return in.NeedsOfXattr(&n, a.Name)
		}
	}
	return v.NeedsToChange(o)
}

func (v reader) needsToRead(c *Cred, a *Read, whole bool) (ranges [][2]tree.Key) {
	if v.inPast(a) {
		return v.needsPast(a)
	}
	if _, count := posix.BeginRead(v.View, c, a); count > 0 && (whole || a.Offset%PageSize != 0 || v.readPaged(c, a, false, nil) == nil) {
		last := a.Offset + uint64(count) - 1
		ranges = append(ranges, [2]tree.Key{layout.PageKey(a.Object.Ino, a.Offset/PageSize), layout.PageKey(a.Object.Ino, last/PageSize)})
	}
	return ranges
}

// needsPast is needs for a Read in a snapshot, whose pages may lie in several layers.
func (v reader) needsPast(a *Read) (ranges [][2]tree.Key) {
	in, h, s := v.enter(a.Object)
	if s != OK || in.Past == nil || a.Count == 0 || a.Offset > fsop.SizeMax {
		return nil
	}
	in.Locate(layout.PageKey(h.Ino, a.Offset/PageSize), layout.PageKey(h.Ino, (a.Offset+uint64(a.Count)-1)/PageSize), math.MaxInt, func(_ uint64, at tree.Key) bool {
		ranges = inodes.AppendKey(ranges, at)
		return true
	})
	return ranges
}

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

// KeyAt returns the key before which the state has about so many bytes of pairs, or the last one.
func (s *Snapshot) KeyAt(bytes uint64) []byte { return s.sealed().KeyAt(bytes).Append(nil) }

// Path returns the digests of the nodes from the root to the pair with a key.
func (s *Snapshot) Path(key []byte) [][32]byte { return s.sealed().Path(tree.ParseKey(key)) }

// Between calls emit, as Diff does, for all pairs from one key to another, both included. These may be beginnings of keys. The error
// is a *LostPageError if a page is lost.
func (s *Snapshot) Between(from, to []byte, emit func(key, value []byte) error) error {
	return s.sealed().Between(from, to, emit)
}
