package fsstate

import (
	"cmp"
	"math"
	"slices"

	"bfsd/internal/tree"
)

// A view of a snapshot reads through the layers (snapshots.go). Queries run on it by the same code as on the live files.

// of returns the view of a snapshot.
func (v view) of(l *layer) view { return view{Reader: v.Reader, super: v.super, past: l} }

// Get is Reader.Get for the files that the view shows.
func (v view) Get(k tree.Key) ([]byte, bool) {
	if v.past == nil {
		return v.Reader.Get(k)
	}
	return v.getPast(k)
}

// Scan is Reader.Scan for the files that the view shows. In a snapshot, the keys must be those of one inode, after its record.
func (v view) Scan(lo, hi tree.Key, yield func(k tree.Key, value []byte) bool) {
	if v.past == nil {
		v.Reader.Scan(lo, hi, yield)
		return
	}
	v.scanPast(lo, hi, math.MaxInt, yield)
}

// scanPast is locate for the pairs themselves.
func (v view) scanPast(lo, hi tree.Key, most int, yield func(k tree.Key, value []byte) bool) (stopped uint64) {
	return v.locate(lo, hi, most, func(lo uint64, at tree.Key) bool {
		value, _ := v.Reader.Get(at)
		return yield(tree.Key{Hi: at.Hi & inoLast, Lo: lo}, value)
	})
}

func (v view) getPast(k tree.Key) (value []byte, ok bool) {
	if k.Hi >= v.past.NextIno {
		return nil, false
	}
	if k.Lo != 0 {
		v.locate(k, k, 1, func(_ uint64, at tree.Key) bool {
			value, ok = v.Reader.Get(at)
			return false
		})
		return value, ok
	}
	v.Reader.Scan(versionKey(k.Hi, v.past.ID), versionKey(k.Hi, ^uint64(0)), func(k tree.Key, b []byte) bool {
		var w version
		w, ok = parseVersion(k, b)
		value = w.record
		return false
	})
	if ok {
		return value, true
	}
	return v.Reader.Get(k)
}

// locateMax is how many keys locate takes from each layer at a time.
const locateMax = 256

// locate calls yield for each pair of an inode that the snapshot has from lo to hi, in order, with the key at which its value lies. It reads
// no pages. Once it has looked at most keys, it stops and returns the last Lo that it is done with; otherwise 0.
func (v view) locate(lo, hi tree.Key, most int, yield func(lo uint64, at tree.Key) bool) (stopped uint64) {
	if lo.Hi >= v.past.NextIno {
		return 0
	}
	versions := v.versions(lo.Hi, v.past.ID, ^uint64(0))
	var found []tree.Key // of each pair, in the order of the layers
	for from, last := lo.Lo, min(hi.Lo, slotEntryMax); from <= last; {
		to, bound := last, version{bound: pageMax}
		found = found[:0]
		look := func(hi, bit uint64) {
			count := 0
			v.Keys(tree.Key{Hi: hi, Lo: bit | from}, tree.Key{Hi: hi, Lo: bit | to}, func(k tree.Key) bool {
				if !bound.hides(k.Lo &^ bit) {
					found = append(found, k)
				}
				if count++; count == locateMax {
					to = k.Lo &^ bit
				}
				return count < locateMax
			})
		}
		for i := range versions {
			look(versions[i].key(0).Hi, 0)
			look(versions[i].key(0).Hi, absentBit)
			bound.bound = min(bound.bound, versions[i].bound)
		}
		look(lo.Hi, 0)
		slices.SortStableFunc(found, func(a, b tree.Key) int { return cmp.Compare(a.Lo&^absentBit, b.Lo&^absentBit) })
		for _, k := range slices.CompactFunc(found, func(a, b tree.Key) bool { return (a.Lo^b.Lo)&^absentBit == 0 }) {
			if k.Lo <= to && !yield(k.Lo, k) { // the marks of absent pairs are beyond to
				return 0
			}
		}
		if most -= len(found); most <= 0 && to < last {
			return to
		}
		from = to + 1
	}
	return 0
}
