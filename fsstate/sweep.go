package fsstate

import (
	"bytes"

	"bfsd/internal/tree"
)

// A sweep frees what a version holds although no snapshot can read it:
//
//   - pages of its tail that were written after its snapshot, and marks of absent pages beyond its bound,
//   - pages that a restore has copied back, once the snapshots in between have gone.
//
// An operation sweeps a bounded part at once, and leaves the rest to Upkeep.

// sweptAtOnce is how many keys a sweep looks at in the time that it takes to move a page.
const sweptAtOnce = 4

// sweeping is what is left to sweep of a version: the pages from one up to End.
type sweeping struct {
	Layer     uint64
	From, End uint64
	Compare   bool // with the next version
}

func sweepKey(layer, ino uint64) tree.Key {
	return tree.Key{Hi: snapshotTag, Lo: 1<<62 | layerBits(layer) | ino}
}

// nextSweep returns the first sweep that waits for Upkeep.
func (v view) nextSweep() (k tree.Key, job sweeping, ok bool) {
	v.Scan(sweepKey(0, 0), tree.Key{Hi: snapshotTag, Lo: 1<<63 - 1}, func(at tree.Key, b []byte) bool {
		if k, ok = at, true; decodeAll(b, &job) != nil || job.End > pageMax {
			job = sweeping{}
		}
		return false
	})
	return k, job, ok
}

// pendingSweep returns what is left to sweep of a version.
func (v view) pendingSweep(w *version) (job sweeping, ok bool) {
	b, ok := v.Get(sweepKey(w.layer, w.ino))
	ok = ok && decodeAll(b, &job) == nil && job.Layer == w.layer
	return job, ok
}

// beginSweep looks at so many keys at most, and leaves the rest to Upkeep. The caller stores the version.
func (fs *FS) beginSweep(w *version, job sweeping, most int) {
	if most > 0 {
		job.From, _ = fs.sweepTail(w, job.From, job.End, most)
	}
	if job.From >= job.End {
		return
	}
	if earlier, ok := fs.view().pendingSweep(w); ok {
		job = sweeping{From: min(job.From, earlier.From), End: max(job.End, earlier.End), Compare: job.Compare || earlier.Compare}
	}
	job.Layer = w.layer
	fs.tree.Put(sweepKey(w.layer, w.ino), appendValue(nil, &job))
}

// continueSweeps does the work of moving so many pages. No layer of a deleted snapshot may be left.
func (fs *FS) continueSweeps(pages int) {
	for pages > 0 {
		k, job, ok := fs.view().nextSweep()
		if !ok {
			return
		}
		fs.tree.Delete(k)
		pages--
		found := fs.view().versions(k.Lo&inoLast, job.Layer, job.Layer)
		if found == nil || job.From >= job.End {
			continue
		}
		w := &found[0]
		if job.Compare {
			next, compared := fs.rejoin(w, job.From, job.End, pages/2+1)
			next, _ = fs.sweepTail(w, job.From, next, sweptAtOnce*stepLong)
			job.From, pages = next, pages-2*compared
		} else {
			next, seen := fs.sweepTail(w, job.From, job.End, sweptAtOnce*(pages+1))
			job.From, pages = next, pages-seen/sweptAtOnce
		}
		fs.beginSweep(w, job, 0)
		fs.putVersion(w)
	}
}

// sweepTail sweeps the pages beyond a version's bound. It returns the page to go on with, and how many it has looked at.
func (fs *FS) sweepTail(w *version, from, end uint64, most int) (next uint64, seen int) {
	if from = max(from, w.bound); from >= end {
		return end, 0
	}
	slots, next := fs.view().slots([]uint64{w.key(0).Hi}, slotPage+from, slotPage+end, most)
	for _, lo := range slots {
		if page := lo - slotPage; w.inTail(page) {
			fs.cutTail(w, page, page+1)
		}
		fs.forget(w, absentBit|lo)
	}
	return next - slotPage, len(slots)
}

// rejoin lets a version share those pages with the next one that are the same in both. It returns the page to go on with, and how many it
// has compared.
func (fs *FS) rejoin(w *version, from, end uint64, most int) (next uint64, compared int) {
	var own, later inode
	if !fs.view().since(w.layer).inode(w.ino, &own) || !fs.view().since(w.layer+1).inode(w.ino, &later) {
		return end, 0
	}
	both := min(end, pagesOf(own.size), pagesOf(later.size))
	if w.left > 0 {
		both = min(both, w.from)
	}
	if from >= both || from > w.bound {
		return end, 0
	}
	sources := fs.view().sources(w.ino, w.layer)
	if from < w.bound {
		sources, both = sources[:1], min(both, w.bound)
	}
	slots, next := fs.view().slots(sources, slotPage+from, slotPage+both, most)
	for _, lo := range slots {
		k := tree.Key{Hi: w.ino, Lo: lo}
		mine, has := fs.tree.Get(w.key(lo))
		switch page, exists := fs.view().since(w.layer + 1).Get(k); {
		case has == exists && bytes.Equal(mine, page):
			fs.forget(w, lo)
			fs.forget(w, absentBit|lo)
		case !has && w.hides(lo): // the hole would fill
			w.bound = lo - slotPage
			return end, len(slots)
		}
	}
	w.bound = max(w.bound, next-slotPage)
	return next - slotPage, len(slots)
}
