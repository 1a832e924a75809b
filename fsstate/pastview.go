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

// present returns the view of the live files.
func (v view) present() view { return v.of(nil) }

// since returns the view that reads through the layers from a number on, whether or not a snapshot has that number.
func (v view) since(id uint64) view { return v.of(&layer{ID: id, NextIno: inoLast + 1}) }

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
		if at, found := v.place(k); found {
			return v.Reader.Get(at)
		}
		return nil, false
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

// place returns the key at which the view has the value of a pair other than a record. It reads no page.
func (v view) place(k tree.Key) (at tree.Key, ok bool) {
	if v.past == nil {
		return k, v.Has(k)
	}
	v.locate(k, k, 1, func(_ uint64, found tree.Key) bool {
		at, ok = found, true
		return false
	})
	return at, ok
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
		look := func(hi, bit, first, last uint64) {
			count := 0
			v.Keys(tree.Key{Hi: hi, Lo: bit | first}, tree.Key{Hi: hi, Lo: bit | last}, func(k tree.Key) bool {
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
			w := &versions[i]
			look(w.key(0).Hi, 0, from, to)
			look(w.key(0).Hi, absentBit, from, to)
			if w.end > 0 {
				look(lo.Hi, 0, max(from, slotPage+w.from), min(to, slotPage+w.end-1))
			}
			bound.bound = min(bound.bound, w.bound)
		}
		look(lo.Hi, 0, from, to)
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

// sources returns the Hi of all keys at which the layers from one on, and the live files, may have an inode's pairs.
func (v view) sources(ino, layer uint64) (list []uint64) {
	for _, w := range v.versions(ino, layer, ^uint64(0)) {
		list = append(list, w.key(0).Hi)
	}
	return append(list, ino)
}

// slots returns the first Los from one up to end, so many at most, at which any source has a pair or a mark. next is the Lo to go on with.
func (v view) slots(sources []uint64, from, end uint64, most int) (list []uint64, next uint64) {
	for _, hi := range sources {
		for _, bit := range [...]uint64{0, absentBit} {
			keys := v.firstKeys(tree.Key{Hi: hi, Lo: bit | from}, tree.Key{Hi: hi, Lo: bit | (end - 1)}, most+1)
			if len(keys) > most {
				end = keys[most].Lo &^ bit
			}
			for _, k := range keys {
				list = append(list, k.Lo&^bit)
			}
		}
	}
	slices.Sort(list)
	if list = slices.Compact(list); len(list) > most {
		end = min(end, list[most])
	}
	below, _ := slices.BinarySearch(list, end)
	return list[:below], end
}

// suspects is slots for the pairs in which an inode of a snapshot's view may differ from itself in a later snapshot; nil: in the live
// files. They are either pages or entries. Their number depends on the changes in between, not on the size.
func (v view) suspects(ino uint64, later *layer, from, end uint64, most int) (list []uint64, next uint64) {
	var sources []uint64
	bound := uint64(pageMax)
	for _, w := range v.versions(ino, v.past.ID, ^uint64(0)) {
		if later == nil || w.layer < later.ID {
			sources, bound = append(sources, w.key(0).Hi), min(bound, w.bound)
		}
	}
	switch {
	case ino >= v.past.NextIno, from < slotEntry && from >= slotPage+bound:
		sources = v.sources(ino, v.past.ID)
	case from < slotEntry:
		end = min(end, slotPage+bound)
	}
	return v.slots(sources, from, end, most)
}
