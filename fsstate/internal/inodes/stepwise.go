package inodes

import (
	"math"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/layout"
	"bfsd/internal/base/tree"
)

// Below LevelRestore, a truncation moves the pages that snapshots share to their
// layer, in steps. Only a removal leaves pages at their keys. tail.go has the present way.

// preserveEnd keeps the pages of a file from one on, before they are cut off. shrinkStep has seen
// to it that these are few.
func (t *Table) preserveEnd(n *Inode, first uint64) {
	s := t.preserveInode(n.Ino)
	end := s.bound(n)
	if first >= end {
		return
	}
	lo, hi := layout.PageRange(n.Ino, first, end)
	for _, k := range t.View().FirstKeys(lo, hi, math.MaxInt) {
		t.preserve(&s, k)
	}
	s.last().Bound = first
	t.putVersion(s.last())
}

// ShrinkTo returns the size that one step of a truncation reaches, which cuts off at most so many
// pages that snapshots may share.
func (v View) ShrinkTo(n *Inode, size uint64, pages int) uint64 {
	s := v.sharing(n.Ino)
	if end := s.bound(n); layout.PagesOf(size) < end {
		if stays, ok := v.FromEnd(layout.PageKey(n.Ino, layout.PagesOf(size)), layout.PageKey(n.Ino, end-1), pages); ok {
			return (stays.Lo - layout.SlotPage + 1) * fsop.PageSize
		}
	}
	return size
}

// preserveErased keeps an inode that is about to go, and returns the first key that may be deleted
// after its record.
func (t *Table) preserveErased(n *Inode) tree.Key {
	s := t.preserveInode(n.Ino)
	if s.newest == nil || n.Type == fsop.TypeDirectory {
		return layout.PageKey(n.Ino, 0)
	}
	w, bound := s.last(), s.bound(n)
	w.Left = layout.PagesOf(n.Used)
	w.Bytes += w.LeftCharge(w.Left)
	t.cutLeft(w, bound)
	t.putVersion(w)
	return layout.PageKey(n.Ino, bound)
}

// cutLeft deletes the pages that a version has left at their live keys, from one on.
func (t *Table) cutLeft(w *Version, first uint64) {
	if w.Left > 0 {
		gone := t.tree.DeleteRange(layout.PageKey(w.Ino, first), layout.PageKey(w.Ino, layout.PageMax))
		w.Left, w.Bytes = w.Left-gone, w.Bytes-w.LeftCharge(gone)
	}
}
