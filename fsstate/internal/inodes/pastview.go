package inodes

import (
	"cmp"
	"math"
	"slices"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/layout"
	"bfsd/internal/base/tree"
)

// A view of a snapshot reads through the layers (snapshots.go). Queries run on it by the same code
// as on the live files.

// Of returns the view of a snapshot.
func (v View) Of(l *Layer) View { return View{Reader: v.Reader, State: v.State, Past: l} }

// Present returns the view of the live files.
func (v View) Present() View { return v.Of(nil) }

// since returns the view that reads through the layers from a number on, whether or not a snapshot
// has that number.
func (v View) since(id uint64) View { return v.Of(&Layer{ID: id, NextIno: fsop.InoLast + 1}) }

// Get is Reader.Get for the files that the view shows.
func (v View) Get(k tree.Key) ([]byte, bool) {
	if v.Past == nil {
		return v.Reader.Get(k)
	}
	return v.getPast(k)
}

// Scan is Reader.Scan for the files that the view shows. In a snapshot, the keys must be those of
// one inode, after its record.
func (v View) Scan(lo, hi tree.Key, yield func(k tree.Key, value []byte) bool) {
	if v.Past == nil {
		v.Reader.Scan(lo, hi, yield)
		return
	}
	v.ScanPast(lo, hi, allKeys, yield)
}

// ScanPast is Locate for the pairs themselves.
func (v View) ScanPast(lo, hi tree.Key, most int, yield func(k tree.Key, value []byte) bool) (stopped uint64) {
	return v.Locate(lo, hi, most, func(lo uint64, at tree.Key) bool {
		value, _ := v.Reader.Get(at)
		return yield(tree.Key{Hi: at.Hi & fsop.InoLast, Lo: lo}, value)
	})
}

func (v View) getPast(k tree.Key) (value []byte, ok bool) {
	if k.Hi >= v.Past.NextIno {
		return nil, false
	}
	if k.Lo != 0 {
		if at, found := v.place(k); found {
			return v.Reader.Get(at)
		}
		return nil, false
	}
	v.Reader.Scan(VersionKey(k.Hi, v.Past.ID), VersionKey(k.Hi, ^uint64(0)), func(k tree.Key, b []byte) bool {
		var w Version
		w, ok = ParseVersion(k, b)
		value = w.Record
		return false
	})
	if ok {
		return value, true
	}
	return v.Reader.Get(k)
}

// place returns the key at which the view has the value of a pair other than a record. It reads no
// page.
func (v View) place(k tree.Key) (at tree.Key, ok bool) {
	if v.Past == nil {
		return k, v.Has(k)
	}
	v.Locate(k, k, allKeys, func(_ uint64, found tree.Key) bool {
		at, ok = found, true
		return false
	})
	return at, ok
}

// LocateMax is how many keys locate takes from each layer at a time.
const LocateMax = 256

// allKeys is the limit of a Locate that must not stop.
const allKeys = math.MaxInt

// Locate calls yield for each pair of an inode that the snapshot has from lo to hi, in order, with
// the key at which its value lies. It reads no pages. Once it has looked at most keys, it stops and
// returns the last Lo that it is done with; otherwise 0.
func (v View) Locate(lo, hi tree.Key, most int, yield func(lo uint64, at tree.Key) bool) (stopped uint64) {
	if lo.Hi >= v.Past.NextIno {
		return 0
	}
	versions := v.Versions(lo.Hi, v.Past.ID, ^uint64(0))
	// With a limit, the keys that were looked at decide where a listing stops, and all releases must
	// agree on that. Without one, layers that cannot matter are skipped.
	maySkip := most == allKeys
	var found []tree.Key // of each pair, in the order of the layers
	for from, last := lo.Lo, min(hi.Lo, layout.SlotEntryMax); from <= last; {
		to, bound := last, Version{Bound: layout.PageMax}
		found = found[:0]
		look := func(hi, bit, first, last uint64) {
			count := 0
			v.Keys(tree.Key{Hi: hi, Lo: bit | first}, tree.Key{Hi: hi, Lo: bit | last}, func(k tree.Key) bool {
				if !bound.hides(k.Lo &^ bit) {
					found = append(found, k)
				}
				most--
				if count++; count == LocateMax {
					to = k.Lo &^ bit
				}
				return count < LocateMax
			})
		}
		decided := false
		for i := 0; i < len(versions) && !decided; i++ {
			w, before := &versions[i], len(found)
			look(w.Key(0).Hi, 0, from, to)
			hasAll := uint64(len(found)-before) > to-from
			look(w.Key(0).Hi, absentBit, from, to)
			if w.End > 0 {
				look(lo.Hi, 0, max(from, layout.SlotPage+w.From), min(to, layout.SlotPage+w.End-1))
			}
			bound.Bound = min(bound.Bound, w.Bound)
			hidesRest := bound.hides(from) && bound.hides(to)
			decided = maySkip && (hasAll || hidesRest)
		}
		if !decided {
			look(lo.Hi, 0, from, to)
		}
		slices.SortStableFunc(found, func(a, b tree.Key) int { return cmp.Compare(a.Lo&^absentBit, b.Lo&^absentBit) })
		for _, k := range slices.CompactFunc(found, func(a, b tree.Key) bool { return (a.Lo^b.Lo)&^absentBit == 0 }) {
			if k.Lo <= to && !yield(k.Lo, k) { // the marks of absent pairs are beyond to
				return 0
			}
		}
		if most <= 0 && to < last {
			return to
		}
		from = to + 1
	}
	return 0
}

// Sources returns the Hi of all keys at which the layers from one on, and the live files, may have
// an inode's pairs.
func (v View) Sources(ino, layer uint64) (list []uint64) {
	for _, w := range v.Versions(ino, layer, ^uint64(0)) {
		list = append(list, w.Key(0).Hi)
	}
	return append(list, ino)
}

// Slots returns the first Los from one up to end, so many at most, at which any source has a pair
// or a mark. next is the Lo to go on with.
func (v View) Slots(sources []uint64, from, end uint64, most int) (list []uint64, next uint64) {
	for _, hi := range sources {
		for _, bit := range [...]uint64{0, absentBit} {
			keys := v.FirstKeys(tree.Key{Hi: hi, Lo: bit | from}, tree.Key{Hi: hi, Lo: bit | (end - 1)}, most+1)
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

// Suspects is Slots for the pairs in which an inode of a snapshot's view may differ from itself in
// a later snapshot; nil: in the live files. They are either pages or entries. Their number depends
// on the changes in between, not on the size.
func (v View) Suspects(ino uint64, later *Layer, from, end uint64, most int) (list []uint64, next uint64) {
	var sources []uint64
	bound := uint64(layout.PageMax)
	for _, w := range v.Versions(ino, v.Past.ID, ^uint64(0)) {
		if later == nil || w.Layer < later.ID {
			sources, bound = append(sources, w.Key(0).Hi), min(bound, w.Bound)
		}
	}
	switch {
	case ino >= v.Past.NextIno, layout.IsPage(from) && from >= layout.SlotPage+bound:
		sources = v.Sources(ino, v.Past.ID)
	case layout.IsPage(from):
		end = min(end, layout.SlotPage+bound)
	}
	return v.Slots(sources, from, end, most)
}

// NextChanged returns the lowest number above ino of an inode that has a version between the view's
// snapshot and a later one (nil: the live files), and a layer with such a version. The number is
// InoMax if there is none.
func (v View) NextChanged(ino uint64, later *Layer) (next, layer uint64) {
	next = layout.InoMax
	for i := range v.State.Snapshots.Layers {
		id := v.State.Snapshots.Layers[i].ID
		if id < v.Past.ID || (later != nil && id >= later.ID) {
			continue
		}
		_, hi := LayerKeys(id)
		for _, k := range v.FirstKeys(tree.Key{Hi: LayerBits(id) + ino + 1}, hi, 1) {
			if k.Hi&fsop.InoLast < next {
				next, layer = k.Hi&fsop.InoLast, id
			}
		}
	}
	return next, layer
}

// ListKeysMax bounds the keys that a listing in a snapshot looks at: it has to pass all entries
// that were made since.
const ListKeysMax = 1 << 14

// NextInode returns the lowest number above ino that has a live pair or a version, InoMax if there
// is none.
func (v View) NextInode(ino uint64) uint64 {
	next := uint64(layout.InoMax)
	for _, tag := range [...]uint64{0, versionTag} {
		v.Keys(tree.Key{Hi: tag + ino + 1}, tree.Key{Hi: tag | fsop.InoLast, Lo: ^uint64(0)}, func(k tree.Key) bool {
			next = min(next, k.Hi-tag)
			return false
		})
	}
	return next
}
