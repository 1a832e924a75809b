package inodes

import (
	"slices"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/layout"
	"bfsd/internal/base/tree"
)

// All later changes wait while a step reads from the disk. So a step reads in few places (Reach),
// and in parallel (ReadAhead). The count decides results, and depends only on the state. Reading
// ahead depends on what is in memory, and must decide none.
const (
	// RunLength is how many consecutive inode numbers are one place: small files share their reads.
	RunLength = 16
	// smallPages is the size above which a file, with its tails, is a place of its own.
	smallPages = 16
	// PlacesMax bounds the places of a step.
	PlacesMax = 16
	// unforeseen is how many places one counts for if it cannot be read ahead.
	unforeseen = PlacesMax / 2
	// near is how many consecutive inode numbers are read ahead together.
	near = PlacesMax * RunLength

	noLayer = ^uint64(0)
)

// Reach counts the places of one step of a job.
type Reach struct {
	unbounded bool // a change must be able to free as much as it has added

	runs  []uint64
	extra int // further places
	Paged int // the files whose contents it reads, which neighbors do not share
}

// Spent reports whether the step must end.
func (r *Reach) Spent(v View) bool {
	return !r.unbounded && v.State.FeatureLevel >= fsop.LevelReach && max(len(r.runs)+r.extra, r.Paged/2) >= PlacesMax
}

// Visit counts an inode.
func (r *Reach) Visit(v View, ino uint64) {
	switch {
	case r.unbounded:
	case !slices.Contains(r.runs, ino/RunLength):
		r.runs = append(r.runs, ino/RunLength)
	case v.Count(layout.PageRange(ino, 0, layout.PageMax)) > smallPages:
		r.extra++
	}
}

// Pass counts an inode that a scan of layers meets after another. It counts half, because
// the scan reads only records, in order.
func (r *Reach) Pass(v View, w *Version, previous uint64) {
	if w.Ino/RunLength != previous/RunLength || v.Count(layout.PageRange(w.Ino, 0, layout.PageMax)) > smallPages {
		r.Paged++
	}
	r.countKeys(v, w)
}

// countKeys counts the keys of a version in its layer, which hide the next inodes from ReadAhead.
func (r *Reach) countKeys(v View, w *Version) {
	r.extra += int(min(v.Count(w.Key(0), w.Key(^uint64(0))), StepLong/2)) / RunLength
}

// Jump counts a place that could not be read ahead.
func (r *Reach) Jump() { r.extra += unforeseen }

// Near reports whether the step has visited one of an inode's Neighbors.
func (r *Reach) Near(ino uint64) bool {
	return slices.ContainsFunc(r.runs, func(run uint64) bool { return run/PlacesMax == ino/near })
}

// Neighbors returns the inode numbers that are read ahead together with one.
func Neighbors(ino uint64) []uint64 { return numbersFrom(ino - ino%near) }

// ReadAhead loads the inodes that a job will probably visit next, if ino is not in memory. It
// includes their first version from a layer on, and with pages a first page that was overwritten.
func (v View) ReadAhead(ino, layer uint64, pages bool, next func() []uint64) {
	load := func(r tree.Reader, ino uint64) {
		r.Count(layout.InodeKey(ino), layout.PageKey(ino, 0)) // it reads the siblings, as a change does
		for _, k := range (View{Reader: r}).FirstKeys(VersionKey(ino, layer), VersionKey(ino, noLayer-1), 1) {
			if old := layout.PageKey(LayerBits(k.Lo)|ino, 0); r.Has(tree.Key{Hi: old.Hi}) && pages {
				if _, overwritten := r.Get(old); overwritten {
					r.Get(layout.PageKey(ino, 0))
				}
			}
		}
	}
	if !v.Waits(func(r tree.Reader) { load(r, ino) }) {
		return
	}
	all := slices.Compact(append([]uint64{ino}, next()...))
	runs := slices.CompactFunc(slices.Clone(all), func(a, b uint64) bool { return a/RunLength == b/RunLength })
	for _, list := range [...][]uint64{runs, all} { // readers of one run would wait for each other
		v.Each(min(len(list), PlacesMax), func(i int) { load(v.Reader, list[i]) })
	}
}

// readPages loads some pages of a file, given in order, with one read for each row of them.
func (v View) readPages(keys []tree.Key) {
	v.Each(len(keys), func(first int) {
		if first > 0 && keys[first].Lo == keys[first-1].Lo+1 {
			return
		}
		last := first
		for last+1 < len(keys) && keys[last+1].Lo == keys[last].Lo+1 {
			last++
		}
		v.Scan(keys[first], keys[last], func(tree.Key, []byte) bool { return true })
	})
}

// ReadSlots loads the pages of a file at some slots, given in order.
func (v View) ReadSlots(ino uint64, slots []uint64) {
	var keys []tree.Key
	for _, lo := range slots {
		keys = append(keys, tree.Key{Hi: ino, Lo: lo})
	}
	v.readPages(keys)
}

// inodesAt returns the inodes that the first keys of a range stand for.
func (v View) inodesAt(lo, hi tree.Key, of func(tree.Key) uint64) (list []uint64) {
	for _, k := range v.FirstKeys(lo, hi, 4*PlacesMax) {
		list = append(list, of(k)&fsop.InoLast)
	}
	return list
}

// InLayer returns the first inodes of a layer, from one on.
func (v View) InLayer(id, ino uint64) []uint64 {
	lo, hi := LayerKeys(id)
	return v.inodesAt(tree.Key{Hi: lo.Hi | ino}, hi, func(k tree.Key) uint64 { return k.Hi })
}

// numbersFrom returns inode numbers up to the next multiple of near.
func numbersFrom(ino uint64) (list []uint64) {
	for i := range near - ino%near {
		list = append(list, ino+i)
	}
	return list
}
