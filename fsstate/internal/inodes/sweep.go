package inodes

import (
	"bytes"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/layout"
	"bfsd/internal/base/tree"
)

// A sweep frees what a version holds although no snapshot can read it:
//
//   - pages of its tail that were written after its snapshot, and marks of absent pages beyond its
//     bound,
//   - pages that a restore has copied back, once the snapshots in between have gone.
//
// An operation sweeps a bounded part at once, and leaves the rest to Upkeep.

// SweptAtOnce is how many keys a sweep looks at in the time that it takes to move a page.
const SweptAtOnce = 4

// sweeping is what is left to sweep of a version: the pages from one up to End.
type sweeping struct {
	Layer     uint64
	From, End uint64
	Compare   bool // with the next version
}

var lastSweepKey = tree.Key{Hi: layout.SnapshotTag, Lo: 1<<63 - 1}

func sweepKey(layer, ino uint64) tree.Key {
	return tree.Key{Hi: layout.SnapshotTag, Lo: 1<<62 | LayerBits(layer) | ino}
}

// nextSweep returns the first sweep that waits for Upkeep.
func (v View) nextSweep() (k tree.Key, job sweeping, ok bool) {
	v.Scan(sweepKey(0, 0), lastSweepKey, func(at tree.Key, b []byte) bool {
		if k, ok = at, true; fsop.DecodeAll(b, &job) != nil || job.End > layout.PageMax {
			job = sweeping{}
		}
		return false
	})
	return k, job, ok
}

// pendingSweep returns what is left to sweep of a version.
func (v View) pendingSweep(w *Version) (job sweeping, ok bool) {
	b, ok := v.Get(sweepKey(w.Layer, w.Ino))
	ok = ok && fsop.DecodeAll(b, &job) == nil && job.Layer == w.Layer
	return job, ok
}

// beginSweep looks at so many keys at most, and leaves the rest to Upkeep. The caller stores the
// version.
func (t *Table) beginSweep(w *Version, job sweeping, most int) {
	if most > 0 {
		job.From, _ = t.sweepTail(w, job.From, job.End, most)
	}
	if job.From >= job.End {
		return
	}
	if earlier, ok := t.View().pendingSweep(w); ok {
		job = sweeping{From: min(job.From, earlier.From), End: max(job.End, earlier.End), Compare: job.Compare || earlier.Compare}
	}
	job.Layer = w.Layer
	t.tree.Put(sweepKey(w.Layer, w.Ino), fsop.AppendValue(nil, &job))
}

// continueSweeps does the work of moving so many pages. No layer of a deleted snapshot may be left.
func (t *Table) continueSweeps(pages int, places Reach) {
	for pages > 0 && !places.Spent(t.View()) {
		k, job, ok := t.View().nextSweep()
		if !ok {
			return
		}
		t.View().ReadAhead(k.Lo&fsop.InoLast, job.Layer, job.Compare, func() []uint64 {
			return t.View().inodesAt(k, lastSweepKey, func(k tree.Key) uint64 { return k.Lo })
		})
		places.Visit(t.View(), k.Lo&fsop.InoLast)
		t.tree.Delete(k)
		pages--
		found := t.View().Versions(k.Lo&fsop.InoLast, job.Layer, job.Layer)
		if found == nil || job.From >= job.End {
			continue
		}
		w := &found[0]
		if job.Compare {
			next, compared := t.rejoin(w, job.From, job.End, pages/2+1)
			next, _ = t.sweepTail(w, job.From, next, SweptAtOnce*StepLong)
			job.From, pages = next, pages-2*compared
			places.Paged += min(compared, 1)
		} else {
			next, seen := t.sweepTail(w, job.From, job.End, SweptAtOnce*(pages+1))
			job.From, pages = next, pages-seen/SweptAtOnce
		}
		t.beginSweep(w, job, 0)
		t.putVersion(w)
	}
}

// sweepIfFull frees enough of tails for the next change, without waiting for Upkeep. A removed file
// that has given way leaves its overwritten pages there, which users have been shown as free.
func (t *Table) sweepIfFull() {
	if t.State.Available() >= fsop.CopyMax {
		return
	}
	deleted, _ := t.State.Snapshots.Merging()
	if _, job, ok := t.View().nextSweep(); ok && !job.Compare && deleted == nil {
		t.continueSweeps(copyPagesMax/SweptAtOnce, Reach{unbounded: true})
	}
}

// sweepTail sweeps the pages beyond a version's bound. It returns the page to go on with, and how
// many it has looked at.
func (t *Table) sweepTail(w *Version, from, end uint64, most int) (next uint64, seen int) {
	if from = max(from, w.Bound); from >= end {
		return end, 0
	}
	slots, next := t.View().Slots([]uint64{w.Key(0).Hi}, layout.SlotPage+from, layout.SlotPage+end, most)
	for _, lo := range slots {
		if page := lo - layout.SlotPage; w.InTail(page) {
			t.cutTail(w, page, page+1)
		}
		t.forget(w, absentBit|lo)
	}
	return next - layout.SlotPage, len(slots)
}

// rejoin lets a version share those pages with the next one that are the same in both. It returns
// the page to go on with, and how many it has compared.
func (t *Table) rejoin(w *Version, from, end uint64, most int) (next uint64, compared int) {
	var own, later Inode
	if !t.View().since(w.Layer).Inode(w.Ino, &own) || !t.View().since(w.Layer+1).Inode(w.Ino, &later) {
		return end, 0
	}
	both := min(end, layout.PagesOf(own.Size), layout.PagesOf(later.Size))
	if w.Left > 0 {
		both = min(both, w.From)
	}
	if from >= both || from > w.Bound {
		return end, 0
	}
	sources := t.View().Sources(w.Ino, w.Layer)
	if from < w.Bound {
		sources, both = sources[:1], min(both, w.Bound)
	}
	slots, next := t.View().Slots(sources, layout.SlotPage+from, layout.SlotPage+both, most)
	t.View().since(w.Layer).ReadSlots(w.Ino, slots)
	t.View().since(w.Layer+1).ReadSlots(w.Ino, slots)
	for _, lo := range slots {
		k := tree.Key{Hi: w.Ino, Lo: lo}
		mine, has := t.tree.Get(w.Key(lo))
		switch page, exists := t.View().since(w.Layer + 1).Get(k); {
		case has == exists && bytes.Equal(mine, page):
			t.forget(w, lo)
			t.forget(w, absentBit|lo)
		case !has && w.hides(lo): // the hole would fill
			w.Bound = lo - layout.SlotPage
			return end, len(slots)
		}
	}
	w.Bound = max(w.Bound, next-layout.SlotPage)
	return next - layout.SlotPage, len(slots)
}
