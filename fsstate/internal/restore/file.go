package restore

import (
	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/inodes"
	"bfsd/fsstate/internal/layout"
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
func (j *restoring) setBack(n, old *inodes.Inode, changed bool) bool {
	if !changed && n.SameAttributes(old) && n.Atime == old.Atime {
		return false
	}
	n.UID, n.GID, n.Mode, n.Atime, n.Mtime, n.Ctime = old.UID, old.GID, old.Mode, old.Atime, old.Mtime, j.State.WallTime()
	j.State.Written(n)
	j.Put(n)
	j.budget -= inodes.CostOfChange
	return true
}

// fill goes on with the current file.
func (j *restoring) fill() {
	f := &j.job.File
	var n, old inodes.Inode
	if !j.View().Inode(f.Live, &n) || !j.then().Inode(f.Source, &old) || n.Type != old.Type || n.Type == fsop.TypeDirectory || j.keeps(&n) {
		*f = filling{}
		return
	}
	before, copied := n, j.job.Progress.Copied
	done := j.resizeLike(&n, &old) && j.copyPages(&n, &old) && j.copyXattrs(&n, &old)
	changed := n != before || j.job.Progress.Copied != copied
	switch f.Changed = f.Changed || changed; {
	case done:
		if j.limitCopy(&old, j.job.At.Live) {
			j.note(fsop.RestoreClosed, &n)
		}
		if j.setBack(&n, &old, f.Changed) && !f.Counted {
			j.job.Progress.Restored++
			j.record(fsop.Wrote, &n, n.Parent, "")
		}
		*f = filling{}
	case changed:
		n.UID, n.GID, n.Mode, n.Ctime = 0, 0, 0, j.State.WallTime() // nobody must take a mix of old and new bytes for the file
		j.Put(&n)
		j.record(fsop.Wrote, &n, n.Parent, "")
	}
}

// copyXattrs gives an inode the extended attributes and the lists of an old one, and reports whether
// there was space. If they differed, the inode has a new ctime. setBack must follow, for the mask.
func (j *restoring) copyXattrs(n, old *inodes.Inode) bool {
	if j.sameXattrs(n, old) && n.Lists == old.Lists {
		return true
	}
	size := old.Xattrs + old.Lists.Size()
	if !j.has(inodes.Need{Used: size, Live: size - min(size, n.Xattrs+n.Lists.Size())}) {
		return false
	}
	j.budget -= inodes.CostOfChange * j.CopyXattrs(n, old, j.layer)
	j.SetLists(n, old.Lists)
	n.Ctime = j.State.WallTime()
	return true
}

func (j *restoring) sameXattrs(n, old *inodes.Inode) bool {
	same, cost := j.then().SameXattrs(old, j.View(), n)
	j.budget -= inodes.CostOfChange * cost
	return same
}

// resizeLike gives a file the size of an old one, and reports whether it has got there. It takes
// back what pages it can from tails.
func (j *restoring) resizeLike(n, old *inodes.Inode) bool {
	if !j.Regain(n, old, j.has) {
		return false
	}
	pairs := j.View().Count(layout.PageRange(n.Ino, 0, layout.PageMax))
	cleared := j.ClearTails(n, old.Size, max(0, j.budget)/inodes.CostOfChange+1)
	j.budget -= inodes.CostOfChange * int(pairs-j.View().Count(layout.PageRange(n.Ino, 0, layout.PageMax)))
	if cleared {
		j.Resize(n, old.Size)
	}
	return cleared
}

// copyPages gives a file the next pages of an old one of its size, and reports whether it has them
// all.
func (j *restoring) copyPages(n, old *inodes.Inode) bool {
	f := &j.job.File
	from, end, most := layout.SlotPage+f.Page, layout.SlotPage+layout.PagesOf(old.Size), max(0, j.budget)/inodes.CostOfChange+1
	if from >= end {
		return true
	}
	var slots []uint64
	var next uint64
	if n.Ino == old.Ino {
		slots, next = j.then().Suspects(n.Ino, nil, from, end, most)
	} else {
		slots, next = j.View().Slots(append(j.View().Sources(old.Ino, j.layer.ID), n.Ino), from, end, most)
	}
	j.places.Paged += min(len(slots), 1)
	j.then().ReadSlots(old.Ino, slots)
	j.View().ReadSlots(n.Ino, slots)
	for _, lo := range slots {
		f.Page = lo - layout.SlotPage
		copied, ok := j.CopyPage(n, old, j.layer, f.Page, j.has)
		if !ok {
			return false
		}
		j.job.Progress.Copied += copied
		j.budget -= inodes.CostOfChange
	}
	f.Page = next - layout.SlotPage
	return next == end
}
