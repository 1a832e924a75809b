package fsstate

import (
	"bytes"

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

// sameAttributes reports whether two inodes have the same owner, group, mode and mtime.
func (n *inode) sameAttributes(o *inode) bool { return n.sameRights(o) && n.mtime == o.mtime }

func (n *inode) sameRights(o *inode) bool {
	return n.uid == o.uid && n.gid == o.gid && n.mode == o.mode
}

// setBack stores an inode with the attributes of an old one, if that or anything else changes it. Its ctime is the present, so that clients
// and backup programs notice.
func (j *restoring) setBack(n, old *inode, changed bool) bool {
	if !changed && n.sameAttributes(old) && n.atime == old.atime {
		return false
	}
	n.uid, n.gid, n.mode, n.atime, n.mtime, n.ctime = old.uid, old.gid, old.mode, old.atime, old.mtime, j.super.wallTime()
	j.super.written(n)
	j.put(n)
	j.budget -= costOfChange
	return true
}

// fill goes on with the current file.
func (j *restoring) fill() {
	f := &j.job.File
	var n, old inode
	if !j.view().inode(f.Live, &n) || !j.then().inode(f.Source, &old) || n.typ != old.typ || n.typ == TypeDirectory {
		*f = filling{}
		return
	}
	before, copied := n, j.job.Progress.Copied
	done := j.resizeLike(&n, &old) && j.copyPages(&n, &old)
	changed := n != before || j.job.Progress.Copied != copied
	switch f.Changed = f.Changed || changed; {
	case done:
		if j.setBack(&n, &old, f.Changed) && !f.Counted {
			j.job.Progress.Restored++
		}
		*f = filling{}
	case changed:
		n.uid, n.gid, n.mode, n.ctime = 0, 0, 0, j.super.wallTime() // nobody must take a mix of old and new bytes for the file
		j.put(&n)
	}
}

// resizeLike gives a file the size of an old one, and reports whether it has got there. It takes back what pages it can from tails.
func (j *restoring) resizeLike(n, old *inode) bool {
	for n.ino == old.ino && pagesOf(n.size) < pagesOf(old.size) {
		j.preserveInode(n.ino)
		versions := j.view().regainable(n)
		if versions == nil || versions[0].from >= pagesOf(old.size) {
			break
		}
		w := &versions[0]
		end := min(w.end, pagesOf(old.size))
		pages := j.view().Count(pageRange(n.ino, w.from, end))
		if !j.has(need{Live: w.leftCharge(pages)}) {
			return false
		}
		j.regain(n, versions, end, pages)
	}
	pairs := j.view().Count(pageRange(n.ino, 0, pageMax))
	cleared := j.clearTails(n, old.size, j.budget/costOfChange+1)
	j.budget -= costOfChange * int(pairs-j.view().Count(pageRange(n.ino, 0, pageMax)))
	if cleared {
		j.resize(n, old.size)
	}
	return cleared
}

// copyPages gives a file the next pages of an old one of its size, and reports whether it has them all.
func (j *restoring) copyPages(n, old *inode) bool {
	f := &j.job.File
	from, end, most := slotPage+f.Page, slotPage+pagesOf(old.size), max(0, j.budget)/costOfChange+1
	if from >= end {
		return true
	}
	var slots []uint64
	var next uint64
	if n.ino == old.ino {
		slots, next = j.then().suspects(n.ino, nil, from, end, most)
	} else {
		slots, next = j.view().slots(append(j.view().sources(old.ino, j.layer.ID), n.ino), from, end, most)
	}
	for _, lo := range slots {
		if f.Page = lo - slotPage; !j.copyPage(n, old, f.Page) {
			return false
		}
		j.budget -= costOfChange
	}
	f.Page = next - slotPage
	return next == end
}

// copyPage gives a file one page or hole of an old one, and reports whether there was space.
func (j *restoring) copyPage(n, old *inode, page uint64) bool {
	k := pageKey(n.ino, page)
	at, wanted := j.then().place(pageKey(old.ino, page))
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
	charge := uint64(pageSize)
	if n.typ == TypeSymlink {
		charge = n.size
	}
	var more need
	switch {
	case wanted && !exists:
		more = need{Used: charge, Live: charge}
	case wanted:
		more.Used = pageSize * j.view().sharedPages(n, page, page, nil)
	}
	if !j.has(more) {
		return false
	}
	j.preservePages(n, page, page, nil)
	if !wanted {
		j.tree.Delete(k)
		j.discharge(n, charge)
		return true
	}
	j.tree.Put(k, value)
	j.charge(n, more.Live)
	j.job.Progress.Copied += uint64(len(value))
	if n.ino == old.ino {
		j.noteCopy(at, page)
	}
	return true
}

// noteCopy records that a live page is the same as the one at a layer's key.
func (j *restoring) noteCopy(at tree.Key, page uint64) {
	ino := at.Hi & inoLast
	versions := j.view().versions(ino, j.layer.ID, ^uint64(0))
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
