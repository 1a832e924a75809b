package inodes

import (
	"cmp"
	"math"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/layout"
	"bfsd/internal/base/tree"
)

// A removed file (fsop/removed.go) keeps its record and its pairs where they are. View.Inode does
// not find it, and every count treats it as gone: it has left the superblock's totals and the
// quotas, and the pages that it shares with snapshots count for these. So no check for space knows
// of removed files. They live in the free space, and after each change those that no longer fit
// there go (Table.End).
//
// They age in ticks. A change adds one if tickLength has passed since the last, but never two. So
// an outage or a jump of the clocks costs them one tick.

// The length of a tick, and for how many a removed file is kept.
const (
	tickLength = 30 * fsop.Second
	TicksKept  = uint64(fsop.RemovedFor/tickLength) + 1 // the first may come at once
)

// IsRemoved reads a removed file into n, and reports whether there is one.
func (v View) IsRemoved(ino uint64, n *Inode) bool {
	return v.State.Removed.Files > 0 && v.AnyInode(ino, n) && n.Removed
}

// keepRemoved stores a regular file that has lost its last name.
func (t *Table) keepRemoved(n *Inode, now fsop.Time) {
	r := layout.Removal{Export: layout.RootIno}
	if t.State.Policy != nil {
		r.Export, _ = t.View().Region(n)
	}
	t.onErase(n.Ino, true)
	t.preserveInode(n.Ino)
	t.recount(n.Ino, nil)
	t.uncount(n)
	n.Removed, n.Exclusive, n.Nlink, n.Ctime = true, false, 0, now
	if t.State.Removed.Files == 0 {
		t.State.Removed.Ticked = uint64(t.State.Last)
	}
	t.enqueueLast(n, r, 0)
}

// Renew stores a removed file, and keeps it for fsop.RemovedFor from now on.
func (t *Table) Renew(n *Inode) { t.enqueueLast(n, t.dequeue(n), layout.QueueRenewed) }

// sharedBytes returns how many bytes of a removed file's pages snapshots would keep if it went, and
// their layer. Beyond a step it takes each page of that layer for an overwritten one, so the result
// may be too low.
func (v View) sharedBytes(n *Inode) (bytes, layer uint64) {
	s := v.sharing(n.Ino)
	if len(s.versions) == 0 {
		return 0, 0
	}
	w, end := s.last(), min(s.bound(n), layout.PagesOf(n.Size))
	lo, hi := layout.PageRange(n.Ino, 0, end)
	pages := v.Count(lo, hi)
	slots, next := v.Slots([]uint64{w.Key(0).Hi}, lo.Lo, hi.Lo+1, StepLong)
	for _, lo := range slots {
		if v.Has(tree.Key{Hi: n.Ino, Lo: lo}) {
			pages--
		}
	}
	pages -= min(pages, v.Count(w.Key(next), w.Key(hi.Lo))+v.Count(w.Key(absentBit|next), w.Key(absentBit|hi.Lo)))
	return pages * fsop.PageSize, w.Layer
}

// mayGrowRemoved is mayStore for a removed file. It grows only while it fits into the free space,
// and while all renewed files of its owner and of its directories fit into what their quotas leave.
func (t *Table) mayGrowRemoved(c *fsop.Cred, n *Inode, bytes, kept uint64) fsop.Status {
	r := t.View().removal(n)
	if !t.State.Fits(r.Frees() + layout.PagesOf(bytes)*fsop.PageSize + kept) {
		return fsop.ENOSPC
	}
	ofDirectories := t.mayGrowOpen(n, &r, bytes)
	if r.Place&layout.QueueRenewed == 0 {
		bytes += r.Used
	}
	ofOwner, _ := t.View().Number(r.SumKeys()[0])
	return cmp.Or(ofDirectories, t.MayOwn(c, n.UID, ofOwner+bytes, 0))
}

func (s *State) tickIsDue(last fsop.Time) bool {
	return s.Removed.Files > 0 && last-fsop.Time(s.Removed.Ticked) >= tickLength
}

func (t *Table) ageRemoved() {
	if f := &t.State.Removed; t.State.tickIsDue(t.State.Last) {
		f.Ticks, f.Ticked = f.Ticks+1, uint64(t.State.Last)
		t.putRemovedFiles()
	}
}

// expired returns the oldest removed file if its time is over, otherwise nil.
func (v View) expired() *layout.Removal {
	if f := &v.State.Removed; f.Ticks < TicksKept {
		return nil
	}
	if r := v.oldest(queues[:]...); r != nil && r.Until <= v.State.Removed.Ticks {
		return r
	}
	return nil
}

// inTheWay returns the removed file that must go next because space or inodes are short, or nil.
func (v View) inTheWay() *layout.Removal {
	switch s := v.State; {
	case s.Removed.Bytes > s.Available():
		return cmp.Or(v.oldest(layout.QueueFrees), v.oldest(layout.QueueRenewed|layout.QueueFrees))
	case Exceeds(s.Inodes, s.Removed.Files, s.InodesMax):
		return cmp.Or(v.oldest(0, layout.QueueFrees), v.oldest(layout.QueueRenewed, layout.QueueRenewed|layout.QueueFrees))
	}
	return nil
}

// eraseRemoved erases the files that next returns, for as long as it takes to move so many pages.
func (t *Table) eraseRemoved(next func(View) *layout.Removal, pages int, places Reach) {
	for pages > 0 && !places.Spent(t.View()) {
		var n Inode
		v := t.View()
		r := next(v)
		if r == nil {
			return
		}
		v.ReadAhead(r.Ino, r.Layer, false, func() []uint64 {
			return v.inodesAt(layout.RemovalKey(r.Place), layout.RemovalKey(r.Place|layout.PlaceMask), func(k tree.Key) uint64 { return layout.RemovalAt(v.Reader, k.Lo).Ino })
		})
		if !v.IsRemoved(r.Ino, &n) { // for fsck to report
			return
		}
		places.Visit(v, r.Ino)
		pages -= 1 + t.dropXattrs(&n)
		t.Erase(&n)
	}
}

// EraseAllRemoved erases the removed files of a state that has no clients.
func (t *Table) EraseAllRemoved() {
	t.eraseRemoved(func(v View) *layout.Removal { return v.oldest(queues[:]...) }, math.MaxInt, Reach{unbounded: true})
}
