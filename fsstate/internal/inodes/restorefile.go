package inodes

import (
	"bytes"

	"bfsd/fsstate/internal/layout"
	"bfsd/internal/fsop"
	"bfsd/internal/tree"
)

// filling is a file whose contents and attributes a restore is setting back.
type filling struct {
	Live    uint64 // 0: there is none
	Source  uint64
	Page    uint64 // to go on with
	Changed bool   // its contents
	Counted bool   // as restored
}

// setBack stores an inode with the attributes of an old one, if that or anything else changes it.
// Its ctime is the present, so that clients and backup programs notice.
func (j *restoring) setBack(n, old *Inode, changed bool) bool {
	if !changed && n.SameAttributes(old) && n.Atime == old.Atime {
		return false
	}
	n.UID, n.GID, n.Mode, n.Atime, n.Mtime, n.Ctime = old.UID, old.GID, old.Mode, old.Atime, old.Mtime, j.State.WallTime()
	j.State.Written(n)
	j.Put(n)
	j.budget -= CostOfChange
	return true
}

// fill goes on with the current file.
func (j *restoring) fill() {
	f := &j.job.File
	var n, old Inode
	if !j.View().Inode(f.Live, &n) || !j.then().Inode(f.Source, &old) || n.Type != old.Type || n.Type == fsop.TypeDirectory {
		*f = filling{}
		return
	}
	before, copied := n, j.job.Progress.Copied
	done := j.resizeLike(&n, &old) && j.copyPages(&n, &old) && j.copyXattrs(&n, &old)
	changed := n != before || j.job.Progress.Copied != copied
	switch f.Changed = f.Changed || changed; {
	case done:
		if j.setBack(&n, &old, f.Changed) && !f.Counted {
			j.job.Progress.Restored++
		}
		*f = filling{}
	case changed:
		n.UID, n.GID, n.Mode, n.Ctime = 0, 0, 0, j.State.WallTime() // nobody must take a mix of old and new bytes for the file
		j.Put(&n)
	}
}

// copyXattrs gives an inode the extended attributes of an old one, and reports whether there was
// space. If they differed, the inode has a new ctime.
func (j *restoring) copyXattrs(n, old *Inode) bool {
	if j.sameXattrs(n, old) {
		return true
	}
	if !j.has(need{Used: old.Xattrs, Live: old.Xattrs - min(old.Xattrs, n.Xattrs)}) {
		return false
	}
	j.budget -= CostOfChange * (j.dropXattrs(n) + old.xattrCost())
	for _, x := range j.then().XattrNames(old) { // at their old keys, so that a merge finds them unchanged
		j.SetXattr(n, XattrName{index: x.index}, fsop.Xattr{Name: x.Name, Value: j.then().XattrValue(old, x)})
	}
	n.Ctime = j.State.WallTime()
	return true
}

func (j *restoring) sameXattrs(n, old *Inode) bool {
	same, cost := j.then().SameXattrs(old, j.View(), n)
	j.budget -= CostOfChange * cost
	return same
}

// resizeLike gives a file the size of an old one, and reports whether it has got there. It takes
// back what pages it can from tails.
func (j *restoring) resizeLike(n, old *Inode) bool {
	for n.Ino == old.Ino && layout.PagesOf(n.Size) < layout.PagesOf(old.Size) {
		j.preserveInode(n.Ino)
		versions := j.View().regainable(n)
		if versions == nil || versions[0].from >= layout.PagesOf(old.Size) {
			break
		}
		w := &versions[0]
		end := min(w.end, layout.PagesOf(old.Size))
		pages := j.View().Count(layout.PageRange(n.Ino, w.from, end))
		if !j.has(need{Live: w.leftCharge(pages)}) {
			return false
		}
		j.regain(n, versions, end, pages)
	}
	pairs := j.View().Count(layout.PageRange(n.Ino, 0, layout.PageMax))
	cleared := j.ClearTails(n, old.Size, max(0, j.budget)/CostOfChange+1)
	j.budget -= CostOfChange * int(pairs-j.View().Count(layout.PageRange(n.Ino, 0, layout.PageMax)))
	if cleared {
		j.Resize(n, old.Size)
	}
	return cleared
}

// copyPages gives a file the next pages of an old one of its size, and reports whether it has them
// all.
func (j *restoring) copyPages(n, old *Inode) bool {
	f := &j.job.File
	from, end, most := layout.SlotPage+f.Page, layout.SlotPage+layout.PagesOf(old.Size), max(0, j.budget)/CostOfChange+1
	if from >= end {
		return true
	}
	var slots []uint64
	var next uint64
	if n.Ino == old.Ino {
		slots, next = j.then().Suspects(n.Ino, nil, from, end, most)
	} else {
		slots, next = j.View().slots(append(j.View().sources(old.Ino, j.layer.ID), n.Ino), from, end, most)
	}
	j.places.paged += min(len(slots), 1)
	j.then().readPages(keysAt(old.Ino, slots))
	j.View().readPages(keysAt(n.Ino, slots))
	for _, lo := range slots {
		if f.Page = lo - layout.SlotPage; !j.copyPage(n, old, f.Page) {
			return false
		}
		j.budget -= CostOfChange
	}
	f.Page = next - layout.SlotPage
	return next == end
}

// copyPage gives a file one page or hole of an old one, and reports whether there was space.
func (j *restoring) copyPage(n, old *Inode, page uint64) bool {
	k := layout.PageKey(n.Ino, page)
	at, wanted := j.then().place(layout.PageKey(old.Ino, page))
	var value []byte
	if wanted && at != k {
		value, _ = j.tree.Get(at)
		value = bytes.Clone(value)
	}
	if at == k {
		return true
	}
	current, exists := j.tree.Get(k)
	if wanted == exists && bytes.Equal(value, current) {
		return true
	}
	charge := uint64(fsop.PageSize)
	if n.Type == fsop.TypeSymlink {
		charge = n.Size
	}
	var more need
	allocated := j.View().isAllocated(n, extent{page, page + 1})
	switch {
	case !exists && !allocated:
		more = need{Used: charge, Live: charge}
	case !exists && j.State.disksHaveShrunk():
		more.Used = charge
	case wanted || allocated:
		more.Used = fsop.PageSize * j.View().sharedPages(n, page, page, nil)
	}
	if !j.has(more) {
		return false
	}
	j.preservePages(n, page, page, nil)
	if !wanted {
		j.tree.Delete(k)
		j.discharge(n, charge)
		if allocated {
			j.reserve(n, charge)
		}
		return true
	}
	j.tree.Put(k, value)
	j.charge(n, more.Live)
	if allocated && !exists {
		n.Reserved -= charge // the page takes over the charge of its hole
	}
	j.job.Progress.Copied += uint64(len(value))
	if n.Ino == old.Ino {
		j.noteCopy(at, page)
	}
	return true
}

// noteCopy records that a live page is the same as the one at a layer's key.
func (j *restoring) noteCopy(at tree.Key, page uint64) {
	ino := at.Hi & fsop.InoLast
	versions := j.View().versions(ino, j.layer.ID, ^uint64(0))
	for _, lender := range versions {
		if lender.key(0).Hi != at.Hi {
			continue
		}
		last := &versions[len(versions)-1]
		if last.layer == lender.layer {
			j.beginSweep(last, sweeping{From: min(page, last.bound), End: page + 1, Compare: true}, 0)
		} else {
			last.borrow(1, lender.layer)
			j.putVersion(last)
		}
	}
}
