package inodes

import (
	"bytes"

	"bfsd/fsstate/internal/layout"
	"bfsd/internal/fsop"
	"bfsd/internal/tree"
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
func (v View) pendingSweep(w *version) (job sweeping, ok bool) {
	b, ok := v.Get(sweepKey(w.layer, w.ino))
	ok = ok && fsop.DecodeAll(b, &job) == nil && job.Layer == w.layer
	return job, ok
}

// beginSweep looks at so many keys at most, and leaves the rest to Upkeep. The caller stores the
// version.
func (t *Table) beginSweep(w *version, job sweeping, most int) {
	if most > 0 {
		job.From, _ = t.sweepTail(w, job.From, job.End, most)
	}
	if job.From >= job.End {
		return
	}
	if earlier, ok := t.View().pendingSweep(w); ok {
		job = sweeping{From: min(job.From, earlier.From), End: max(job.End, earlier.End), Compare: job.Compare || earlier.Compare}
	}
	job.Layer = w.layer
	t.tree.Put(sweepKey(w.layer, w.ino), fsop.AppendValue(nil, &job))
}

// continueSweeps does the work of moving so many pages. No layer of a deleted snapshot may be left.
func (t *Table) continueSweeps(pages int, places reach) {
	for pages > 0 && !places.spent(t.View()) {
		k, job, ok := t.View().nextSweep()
		if !ok {
			return
		}
		t.View().ReadAhead(k.Lo&fsop.InoLast, job.Layer, job.Compare, func() []uint64 {
			return t.View().inodesAt(k, lastSweepKey, func(k tree.Key) uint64 { return k.Lo })
		})
		places.visit(t.View(), k.Lo&fsop.InoLast)
		t.tree.Delete(k)
		pages--
		found := t.View().versions(k.Lo&fsop.InoLast, job.Layer, job.Layer)
		if found == nil || job.From >= job.End {
			continue
		}
		w := &found[0]
		if job.Compare {
			next, compared := t.rejoin(w, job.From, job.End, pages/2+1)
			next, _ = t.sweepTail(w, job.From, next, SweptAtOnce*StepLong)
			job.From, pages = next, pages-2*compared
			places.paged += min(compared, 1)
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
	deleted, _ := t.State.Snapshots.merging()
	if _, job, ok := t.View().nextSweep(); ok && !job.Compare && deleted == nil {
		t.continueSweeps(copyPagesMax/SweptAtOnce, reach{unbounded: true})
	}
}

// sweepTail sweeps the pages beyond a version's bound. It returns the page to go on with, and how
// many it has looked at.
func (t *Table) sweepTail(w *version, from, end uint64, most int) (next uint64, seen int) {
	if from = max(from, w.bound); from >= end {
		return end, 0
	}
	slots, next := t.View().slots([]uint64{w.key(0).Hi}, layout.SlotPage+from, layout.SlotPage+end, most)
	for _, lo := range slots {
		if page := lo - layout.SlotPage; w.inTail(page) {
			t.cutTail(w, page, page+1)
		}
		t.forget(w, absentBit|lo)
	}
	return next - layout.SlotPage, len(slots)
}

// rejoin lets a version share those pages with the next one that are the same in both. It returns
// the page to go on with, and how many it has compared.
func (t *Table) rejoin(w *version, from, end uint64, most int) (next uint64, compared int) {
	var own, later Inode
	if !t.View().since(w.layer).Inode(w.ino, &own) || !t.View().since(w.layer+1).Inode(w.ino, &later) {
		return end, 0
	}
	both := min(end, layout.PagesOf(own.Size), layout.PagesOf(later.Size))
	if w.left > 0 {
		both = min(both, w.from)
	}
	if from >= both || from > w.bound {
		return end, 0
	}
	sources := t.View().sources(w.ino, w.layer)
	if from < w.bound {
		sources, both = sources[:1], min(both, w.bound)
	}
	slots, next := t.View().slots(sources, layout.SlotPage+from, layout.SlotPage+both, most)
	t.View().since(w.layer).readPages(keysAt(w.ino, slots))
	t.View().since(w.layer + 1).readPages(keysAt(w.ino, slots))
	for _, lo := range slots {
		k := tree.Key{Hi: w.ino, Lo: lo}
		mine, has := t.tree.Get(w.key(lo))
		switch page, exists := t.View().since(w.layer + 1).Get(k); {
		case has == exists && bytes.Equal(mine, page):
			t.forget(w, lo)
			t.forget(w, absentBit|lo)
		case !has && w.hides(lo): // the hole would fill
			w.bound = lo - layout.SlotPage
			return end, len(slots)
		}
	}
	w.bound = max(w.bound, next-layout.SlotPage)
	return next - layout.SlotPage, len(slots)
}
