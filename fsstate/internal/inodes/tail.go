package inodes

import (
	"slices"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/layout"
)

// A truncation or a removal leaves the pages that snapshots share at their live keys, as the tail
// of the newest version. So it is one operation, copies nothing and needs no space. A tail lies
// beyond the live file's size, where no read looks, and from its version's bound on. Tails of one
// inode do not overlap, and the newer version has the lower pages. Before the file grows over a
// page of a tail, the page moves to its layer.

// InTail reports whether a page lies within the range of the version's tail.
func (w *Version) InTail(page uint64) bool { return w.From <= page && page < w.End }

// cut takes the pages from first on away from a file, whose size is still the old one. It returns
// their number.
func (t *Table) cut(n *Inode, first uint64) (gone uint64) {
	s := t.preserveInode(n.Ino)
	shared := min(s.bound(n), layout.PagesOf(n.Size))
	gone = t.tree.DeleteRange(layout.PageRange(n.Ino, max(first, shared), layout.PagesOf(n.Size)))
	if first >= shared {
		return gone
	}
	w, left := s.last(), t.tree.Reader().Count(layout.PageRange(n.Ino, first, shared))
	w.Bound = first
	w.extendTail(first, shared, left)
	t.beginSweep(w, sweeping{From: first, End: shared}, SweptAtOnce*t.Step())
	t.putVersion(w)
	return gone + left
}

// extendTail adds so many pages to a tail, which all lie below it.
func (w *Version) extendTail(from, end, pages uint64) {
	if pages > 0 {
		w.From, w.End = from, max(w.End, end)
		w.Left, w.Bytes = w.Left+pages, w.Bytes+w.LeftCharge(pages)
	}
}

// cutTail deletes the pages of a tail from one up to end.
func (t *Table) cutTail(w *Version, from, end uint64) {
	if gone := t.tree.DeleteRange(layout.PageRange(w.Ino, max(from, w.From), min(end, w.End))); gone > 0 {
		w.Left, w.Bytes = w.Left-gone, w.Bytes-w.LeftCharge(gone)
	}
}

// hasTail reports whether there are pages beyond a live file's size.
func (v View) hasTail(n *Inode) bool {
	s := v.State.Snapshots
	if s == nil || len(s.Layers) == 0 || n.Ino >= s.Layers[len(s.Layers)-1].NextIno {
		return false
	}
	lo, hi := layout.PageRange(n.Ino, layout.PagesOf(n.Size), layout.PageMax)
	return v.FirstKeys(lo, hi, 1) != nil
}

// ClearTails moves pages of tails out of the way of a file that is about to have a size, so many at
// most. It reports whether the way is clear. If not, nothing visible has changed, and the operation
// fails with EAGAIN, so that the front end repeats it (Op.Rest).
func (t *Table) ClearTails(n *Inode, size uint64, most int) bool {
	end := layout.PagesOf(size)
	if end <= layout.PagesOf(n.Size) || !t.View().hasTail(n) {
		return true
	}
	for _, w := range slices.Backward(t.View().Versions(n.Ino, 0, ^uint64(0))) {
		if w.Left == 0 || w.From >= end {
			continue
		}
		to := min(end, w.End)
		lo, hi := layout.PageRange(n.Ino, w.From, to)
		keys := t.View().FirstKeys(lo, hi, most+1)
		if len(keys) > most {
			to = keys[most].Lo - layout.SlotPage
		}
		t.View().readPages(keys)
		for _, k := range keys[:min(most, len(keys))] {
			if !t.tree.Reader().Has(w.Key(k.Lo)) && !t.tree.Reader().Has(w.Key(absentBit|k.Lo)) {
				page, _ := t.tree.Get(k)
				t.keep(&w, k.Lo, page)
			}
		}
		t.cutTail(&w, w.From, to)
		w.From = to
		t.putVersion(&w)
		if most -= len(keys); most < 0 {
			return false
		}
	}
	return true
}

// RoomToTruncate reports whether a file may get a size that is not larger, however full the file
// system is. That can add a version, and a copy of the new last page, to each snapshot. So it ends
// well beyond the limit, except for emptying a file, which cannot be repeated.
func (s *State) RoomToTruncate(n *Inode, size *uint64) bool {
	return s.FeatureLevel >= fsop.LevelRestore && size != nil && *size <= n.Size && (*size == 0 && n.Size > 0 || s.roomToFree())
}

// roomToFree reports whether a change that frees space may add a little to a snapshot.
func (s *State) roomToFree() bool { return s.Used() < s.Limit()+s.Limit()/8 }

// regainable returns the tail that a live file can take back as it lies, and the versions after it.
// There is none if the file has been longer since.
func (v View) regainable(n *Inode) []Version {
	all := v.Versions(n.Ino, 0, ^uint64(0))
	for i, w := range slices.Backward(all) {
		switch {
		case w.Left > 0 && w.Bound == w.From:
			return all[i:]
		case w.Left > 0 || w.Bound < layout.PagesOf(n.Size):
			return nil
		}
	}
	return nil
}
