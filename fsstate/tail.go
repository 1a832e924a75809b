package fsstate

import (
	"slices"

	"bfsd/internal/tree"
)

// A truncation or a removal leaves the pages that snapshots share at their live keys, as the tail of the newest version. So it is one operation,
// copies nothing and needs no space. A tail lies beyond the live file's size, where no read looks, and from its version's bound on. Tails of
// one inode do not overlap, and the newer version has the lower pages. Before the file grows over a page of a tail, the page moves to its layer.

// pageRange returns the keys of an inode's pages from one up to end. lo is above hi if there are none.
func pageRange(ino, from, end uint64) (lo, hi tree.Key) {
	return pageKey(ino, from), tree.Key{Hi: ino, Lo: slotPage + end - 1}
}

func (w *version) inTail(page uint64) bool { return w.from <= page && page < w.end }

// cut takes the pages from first on away from a file, whose size is still the old one. It returns their number.
func (fs *FS) cut(n *inode, first uint64) (gone uint64) {
	s := fs.preserveInode(n.ino)
	shared := min(s.bound(n), pagesOf(n.size))
	gone = fs.tree.DeleteRange(pageRange(n.ino, max(first, shared), pagesOf(n.size)))
	if first >= shared {
		return gone
	}
	w, left := s.last(), fs.tree.Reader().Count(pageRange(n.ino, first, shared))
	w.bound = first
	w.extendTail(first, shared, left)
	fs.beginSweep(w, sweeping{From: first, End: shared}, sweptAtOnce*fs.step())
	fs.putVersion(w)
	return gone + left
}

// extendTail adds so many pages to a tail, which all lie below it.
func (w *version) extendTail(from, end, pages uint64) {
	if pages > 0 {
		w.from, w.end = from, max(w.end, end)
		w.left, w.bytes = w.left+pages, w.bytes+w.leftCharge(pages)
	}
}

// cutTail deletes the pages of a tail from one up to end.
func (fs *FS) cutTail(w *version, from, end uint64) {
	if gone := fs.tree.DeleteRange(pageRange(w.ino, max(from, w.from), min(end, w.end))); gone > 0 {
		w.left, w.bytes = w.left-gone, w.bytes-w.leftCharge(gone)
	}
}

// hasTail reports whether there are pages beyond a live file's size.
func (v view) hasTail(n *inode) bool {
	s := v.super.snapshots
	if s == nil || len(s.layers) == 0 || n.ino >= s.layers[len(s.layers)-1].NextIno {
		return false
	}
	lo, hi := pageRange(n.ino, pagesOf(n.size), pageMax)
	return v.firstKeys(lo, hi, 1) != nil
}

// clearTails moves pages of tails out of the way of a file that is about to have a size, so many at most. It reports whether the way is clear.
// If not, nothing visible has changed, and the operation fails with EAGAIN, so that the front end repeats it (Op.Rest).
func (fs *FS) clearTails(n *inode, size uint64, most int) bool {
	end := pagesOf(size)
	if end <= pagesOf(n.size) || !fs.view().hasTail(n) {
		return true
	}
	for _, w := range slices.Backward(fs.view().versions(n.ino, 0, ^uint64(0))) {
		if w.left == 0 || w.from >= end {
			continue
		}
		to := min(end, w.end)
		lo, hi := pageRange(n.ino, w.from, to)
		keys := fs.view().firstKeys(lo, hi, most+1)
		if len(keys) > most {
			to = keys[most].Lo - slotPage
		}
		for _, k := range keys[:min(most, len(keys))] {
			if !fs.tree.Reader().Has(w.key(k.Lo)) && !fs.tree.Reader().Has(w.key(absentBit|k.Lo)) {
				page, _ := fs.tree.Get(k)
				fs.keep(&w, k.Lo, page)
			}
		}
		fs.cutTail(&w, w.from, to)
		w.from = to
		fs.putVersion(&w)
		if most -= len(keys); most < 0 {
			return false
		}
	}
	return true
}

// roomToTruncate reports whether a file may get a size that is not larger, however full the file system is. That can add a version, and a copy
// of the new last page, to each snapshot. So it ends well beyond the limit, except for emptying a file, which cannot be repeated.
func (s *super) roomToTruncate(n *inode, size *uint64) bool {
	return s.rules >= rulesRestore && size != nil && *size <= n.size && (*size == 0 && n.size > 0 || s.used() < s.limit()+s.limit()/8)
}

// regainable returns the tail that a live file can take back as it lies, and the versions after it. There is none if the file has been
// longer since.
func (v view) regainable(n *inode) []version {
	all := v.versions(n.ino, 0, ^uint64(0))
	for i, w := range slices.Backward(all) {
		switch {
		case w.left > 0 && w.bound == w.from:
			return all[i:]
		case w.left > 0 || w.bound < pagesOf(n.size):
			return nil
		}
	}
	return nil
}

// regain makes the pages of a tail up to end, which are so many, live again. The inode has been preserved. The snapshots after the tail's
// share them too, but beyond their sizes.
func (fs *FS) regain(n *inode, versions []version, end, pages uint64) {
	w := &versions[0]
	w.from, w.left, w.bytes = end, w.left-pages, w.bytes-w.leftCharge(pages)
	for i := range versions {
		versions[i].bound = max(versions[i].bound, end)
		fs.putVersion(&versions[i])
	}
	fs.charge(n, w.leftCharge(pages))
	n.size = min(end*pageSize, sizeMax)
}
