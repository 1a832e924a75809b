package inodes

import (
	"bytes"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/layout"
	"bfsd/internal/base/tree"
)

// These changes bring back what a snapshot has, for package restore. n is the live inode, and old
// its model in the snapshot l. Those that take space ask has first, and stop if it says no.

// Need is what such a change adds to the bytes in use, to those of the live files, and to the
// inodes. It is part of a restore's stored record.
type Need struct{ Used, Live, Inodes uint64 }

// Revive stores an empty inode for an old one, in a directory. It has the old number if that is
// free. elsewhere says that it is a copy at another path. cost is as for XattrCost.
func (t *Table) Revive(n, old, dir *Inode, elsewhere bool) (cost int) {
	if t.View().IsRemoved(old.Ino, n) && (!elsewhere || n.Extra&layout.QueueRenewed == 0) { // a copy elsewhere spares an open file
		cost = t.dropXattrs(n)
		if elsewhere || n.Gen != old.Gen {
			t.Erase(n)
		} else { // it keeps its handle, and a program that lost its lock would get EIO
			t.erasePairs(n)
		}
	}
	*n = *old
	n.Nlink, n.Size, n.Used, n.Xattrs, n.Parent, n.Ctime = 1, 0, 0, 0, dir.Ino, t.State.WallTime()
	t.State.Written(n)
	if n.Type == fsop.TypeDirectory {
		n.Nlink, dir.Nlink = 2, dir.Nlink+1
	}
	if t.tree.Reader().Has(layout.InodeKey(old.Ino)) {
		n.Ino = t.State.NextIno
		t.State.NextIno++
	} else if s := t.View().sharing(n.Ino); len(s.versions) == 0 { // the snapshots since its removal must not see it
		gone := *old
		gone.Nlink, gone.Size, gone.Lists = 0, 0, fsop.ACLs{}
		w := t.newVersion(n.Ino, s.newest.ID, 0, gone.Encode(new([InodeLenMax]byte)))
		t.putVersion(&w)
	}
	// A file that returns to its place keeps its handle, for programs that have it open under
	// another name. A directory cannot: Linux takes one that it has removed for dead, as long as
	// any process is in it.
	if n.Ino != old.Ino || n.Type == fsop.TypeDirectory || elsewhere {
		n.Gen = t.newGeneration(n.Ino)
	}
	if n.Type == fsop.TypeDirectory && t.State.Accounts.On && t.State.FeatureLevel >= fsop.LevelHeld {
		t.book.Return(n.Ino, old.Ino)
	}
	t.State.Inodes++
	t.charge(n, n.Lists.Size())
	t.Put(n)
	return cost
}

// Regain lets a file grow towards its own old size by the pages that it can take back from tails.
// It reports whether there was space.
func (t *Table) Regain(n, old *Inode, has func(Need) bool) bool {
	for n.Ino == old.Ino && layout.PagesOf(n.Size) < layout.PagesOf(old.Size) {
		t.preserveInode(n.Ino)
		versions := t.View().regainable(n)
		if versions == nil || versions[0].From >= layout.PagesOf(old.Size) {
			break
		}
		w := &versions[0]
		end := min(w.End, layout.PagesOf(old.Size))
		pages := t.View().Count(layout.PageRange(n.Ino, w.From, end))
		if !has(Need{Live: w.LeftCharge(pages)}) {
			return false
		}
		w.From, w.Left, w.Bytes = end, w.Left-pages, w.Bytes-w.LeftCharge(pages)
		for i := range versions { // the later snapshots share the pages too, but beyond their sizes
			versions[i].Bound = max(versions[i].Bound, end)
			t.putVersion(&versions[i])
		}
		t.charge(n, w.LeftCharge(pages))
		n.Size = min(end*fsop.PageSize, fsop.SizeMax)
	}
	return true
}

// CopyXattrs replaces an inode's extended attributes by the old ones. cost is as for XattrCost.
func (t *Table) CopyXattrs(n, old *Inode, l *Layer) (cost int) {
	cost = t.dropXattrs(n) + old.XattrCost()
	for _, x := range t.View().Of(l).XattrNames(old) { // at their old keys, so that a merge finds them unchanged
		t.SetXattr(n, XattrName{index: x.index}, fsop.Xattr{Name: x.Name, Value: t.View().Of(l).XattrValue(old, x)})
	}
	return cost
}

// CopyPage gives a file one page or hole of an old one, and reports whether there was space.
func (t *Table) CopyPage(n, old *Inode, l *Layer, page uint64, has func(Need) bool) (copied uint64, ok bool) {
	k := layout.PageKey(n.Ino, page)
	at, wanted := t.View().Of(l).place(layout.PageKey(old.Ino, page))
	if at == k {
		return 0, true
	}
	var value []byte
	if wanted {
		value, _ = t.tree.Get(at)
		value = bytes.Clone(value)
	}
	current, exists := t.tree.Get(k)
	if wanted == exists && bytes.Equal(value, current) {
		return 0, true
	}
	charge := uint64(fsop.PageSize)
	if n.Type == fsop.TypeSymlink {
		charge = n.Size
	}
	var more Need
	allocated := t.View().isAllocated(n, extent{page, page + 1})
	switch {
	case !exists && !allocated:
		more = Need{Used: charge, Live: charge}
	case !exists && t.State.disksHaveShrunk():
		more.Used = charge
	case wanted || allocated:
		more.Used = fsop.PageSize * t.View().sharedPages(n, page, page, nil)
	}
	if !has(more) {
		return 0, false
	}
	t.preservePages(n, page, page, nil)
	if !wanted {
		t.tree.Delete(k)
		t.discharge(n, charge)
		if allocated {
			t.reserve(n, charge)
		}
		return 0, true
	}
	t.tree.Put(k, value)
	t.charge(n, more.Live)
	if allocated && !exists {
		n.Reserved -= charge // the page takes over the charge of its hole
	}
	if n.Ino == old.Ino {
		t.noteCopy(l, at, page)
	}
	return uint64(len(value)), true
}

// noteCopy records that a live page is the same as the one at a layer's key.
func (t *Table) noteCopy(l *Layer, at tree.Key, page uint64) {
	ino := at.Hi & fsop.InoLast
	versions := t.View().Versions(ino, l.ID, ^uint64(0))
	for _, lender := range versions {
		if lender.Key(0).Hi != at.Hi {
			continue
		}
		last := &versions[len(versions)-1]
		if last.Layer == lender.Layer {
			t.beginSweep(last, sweeping{From: min(page, last.Bound), End: page + 1, Compare: true}, 0)
		} else {
			last.borrow(1, lender.Layer)
			t.putVersion(last)
		}
	}
}
