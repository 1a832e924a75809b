package inodes

import (
	"sort"

	"bfsd/fsstate/internal/layout"
	"bfsd/internal/fsop"
	"bfsd/internal/tree"
)

// weighedMax bounds the keys that one WeighSnapshots looks at, and so its result.
const weighedMax = 1 << 14

// scale is a WeighSnapshots in progress.
type scale struct {
	View
	layers  []*Layer // of the snapshots
	weights []fsop.Weight
	index   map[[2]int]int // in weights, by First and Last
	budget  int
}

// WeighSnapshots answers fsop.WeighSnapshots.
func (v View) WeighSnapshots(a *fsop.WeighSnapshots) *fsop.WeighSnapshotsResult {
	r := &fsop.WeighSnapshotsResult{Cursor: a.Cursor}
	if a.Cursor.Ino > fsop.InoLast || a.Cursor.Slot > layout.SlotEntryMax {
		return &fsop.WeighSnapshotsResult{Head: fsop.Head{Status: fsop.EINVAL}}
	}
	s := scale{View: v, index: map[[2]int]int{}, budget: weighedMax}
	if v.State.Rules >= fsop.RulesReach {
		s.budget /= 8
	}
	v.State.Snapshots.Find(func(l *Layer) bool {
		s.layers, r.Names = append(s.layers, l), append(r.Names, l.Name)
		return false
	})
	for at := &r.Cursor; s.budget > 0; {
		next := v.FirstKeys(versionKey(at.Ino, at.Layer), versionKey(fsop.InoLast, ^uint64(0)), 1)
		if r.Done = next == nil; r.Done {
			break
		}
		if ino := next[0].Hi & fsop.InoLast; ino != at.Ino || next[0].Lo != at.Layer {
			*at = fsop.Cursor{Ino: ino, Layer: next[0].Lo}
		}
		versions := v.versions(at.Ino, 0, at.Layer)
		s.budget -= len(versions) + 2
		if at.Slot = s.weigh(versions, at.Slot); at.Slot == 0 {
			at.Layer++
		}
	}
	r.Weights = s.weights
	return r
}

// after returns the index of the first snapshot after a layer that has an inode.
func (s *scale) after(layer, ino uint64) int {
	return sort.Search(len(s.layers), func(i int) bool { return s.layers[i].ID > layer && s.layers[i].NextIno > ino })
}

// add counts bytes of a version, which the snapshots after a layer need.
func (s *scale) add(after uint64, w *version, bytes int64) {
	first, last := s.after(after, w.ino), s.after(w.layer, 0)-1
	if first > last { // they are being freed
		return
	}
	i, ok := s.index[[2]int{first, last}]
	if !ok {
		i, s.weights = len(s.weights), append(s.weights, fsop.Weight{First: uint32(first), Last: uint32(last)})
		s.index[[2]int{first, last}] = i
	}
	s.weights[i].Bytes += bytes
}

// weigh counts the last of an inode's versions from a slot on. It returns the next slot, 0 after
// the last.
func (s *scale) weigh(versions []version, slot uint64) uint64 {
	if len(versions) == 0 {
		return 0
	}
	w, older := &versions[len(versions)-1], versions[:len(versions)-1]
	held, bound := s.heldInPlace(w)
	if len(older) == 0 {
		s.add(0, w, int64(w.bytes+held))
		return 0
	}
	if slot == 0 {
		s.add(older[len(older)-1].layer, w, VersionCharge)
		if older[0].layer <= w.lender { // the lender's pages go with its own snapshots, or with those in between
			s.add(w.lender, w, int64(w.copied*fsop.PageSize))
			s.add(0, w, -int64(w.copied*fsop.PageSize))
		}
		slot = layout.SlotPage
	}
	sources, end := []uint64{w.key(0).Hi}, uint64(layout.SlotEntryMax+1)
	inPlace := slot < layout.SlotPage+bound
	switch {
	case inPlace:
		sources, end = append(sources, w.ino), layout.SlotPage+bound
	case w.inTail(slot - layout.SlotPage):
		sources, end = append(sources, w.ino), layout.SlotPage+w.end
	case slot < layout.SlotPage+w.from:
		end = layout.SlotPage + w.from
	}
	slots, next := s.slots(sources, slot, end, max(0, s.budget)/len(older)+1)
	for _, lo := range slots {
		decided := uint64(0)
		for i := len(older) - 1; i >= 0 && decided == 0; i-- {
			if s.budget--; s.decides(&older[i], lo) {
				decided = older[i].layer
			}
		}
		s.add(decided, w, int64(s.chargeAt(w, lo)))
		if inPlace && !s.decides(w, lo) {
			s.add(decided, w, fsop.PageSize)
		}
	}
	return next & layout.SlotEntryMax
}

// heldInPlace returns how many bytes of a removed file's pages count for a version's layer. They
// lie below bound.
func (v View) heldInPlace(w *version) (bytes, bound uint64) {
	if n := new(Inode); v.isRemoved(w.ino, n) && v.removal(n).layer == w.layer {
		return v.removal(n).held, min(w.bound, layout.PagesOf(n.Size))
	}
	return 0, 0
}

// chargeAt returns how many bytes a version is charged for one of the inode's pairs.
func (v View) chargeAt(w *version, lo uint64) (bytes uint64) {
	if w.inTail(lo-layout.SlotPage) && v.Has(tree.Key{Hi: w.ino, Lo: lo}) {
		bytes = w.leftCharge(1)
	}
	switch {
	case v.Has(w.key(absentBit | lo)):
		bytes += layerCharge(absentBit, len(layerMark))
	case !v.Has(w.key(lo)):
	case layout.IsPage(lo):
		bytes += fsop.PageSize
	default:
		value, _ := v.Get(w.key(lo))
		bytes += layerCharge(lo, len(value))
	}
	return bytes
}
