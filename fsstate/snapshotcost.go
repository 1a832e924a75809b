package fsstate

import (
	"sort"

	"bfsd/internal/tree"
)

// WeighSnapshots reads a bounded part of what deleting snapshots would free. It is for operators.
type WeighSnapshots struct {
	Cursor Cursor // the zero value, or the last result's
}

// WeighSnapshotsResult answers WeighSnapshots. The parts add up only if they have the same Names.
type WeighSnapshotsResult struct {
	Head
	Names   []string // of the snapshots, the oldest first
	Weights []Weight
	Cursor  Cursor
	Done    bool
}

// Weight is bytes that become free when all snapshots from First to Last are deleted, by their indexes. It is negative for bytes that two
// other weights both count.
type Weight struct {
	First, Last uint32
	Bytes       int64
}

// Kind implements Args.
func (*WeighSnapshots) Kind() Kind { return KindWeighSnapshots }

// weighedMax bounds the keys that one WeighSnapshots looks at, and so its result.
const weighedMax = 1 << 14

// scale is a WeighSnapshots in progress.
type scale struct {
	view
	layers  []*layer // of the snapshots
	weights []Weight
	index   map[[2]int]int // in weights, by First and Last
	budget  int
}

func (v view) weighSnapshots(a *WeighSnapshots) *WeighSnapshotsResult {
	r := &WeighSnapshotsResult{Cursor: a.Cursor}
	if a.Cursor.Ino > inoLast || a.Cursor.Slot > slotEntryMax {
		return &WeighSnapshotsResult{Head: Head{EINVAL}}
	}
	s := scale{view: v, index: map[[2]int]int{}, budget: weighedMax}
	v.super.snapshots.find(func(l *layer) bool {
		s.layers, r.Names = append(s.layers, l), append(r.Names, l.Name)
		return false
	})
	for at := &r.Cursor; s.budget > 0; {
		next := v.firstKeys(versionKey(at.Ino, at.Layer), versionKey(inoLast, ^uint64(0)), 1)
		if r.Done = next == nil; r.Done {
			break
		}
		if ino := next[0].Hi & inoLast; ino != at.Ino || next[0].Lo != at.Layer {
			*at = Cursor{Ino: ino, Layer: next[0].Lo}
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
		i, s.weights = len(s.weights), append(s.weights, Weight{First: uint32(first), Last: uint32(last)})
		s.index[[2]int{first, last}] = i
	}
	s.weights[i].Bytes += bytes
}

// weigh counts the last of an inode's versions from a slot on. It returns the next slot, 0 after the last.
func (s *scale) weigh(versions []version, slot uint64) uint64 {
	if len(versions) == 0 {
		return 0
	}
	w, older := &versions[len(versions)-1], versions[:len(versions)-1]
	if len(older) == 0 {
		s.add(0, w, int64(w.bytes))
		return 0
	}
	if slot == 0 {
		s.add(older[len(older)-1].layer, w, versionCharge)
		if older[0].layer <= w.lender { // the lender's pages go with its own snapshots, or with those in between
			s.add(w.lender, w, int64(w.copied*pageSize))
			s.add(0, w, -int64(w.copied*pageSize))
		}
		slot = slotPage
	}
	sources, end := []uint64{w.key(0).Hi}, uint64(slotEntryMax+1)
	if w.inTail(slot - slotPage) {
		sources, end = append(sources, w.ino), slotPage+w.end
	} else if slot < slotPage+w.from {
		end = slotPage + w.from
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
	}
	return next & slotEntryMax
}

// chargeAt returns how many bytes a version is charged for one of the inode's pairs.
func (v view) chargeAt(w *version, lo uint64) (bytes uint64) {
	if w.inTail(lo-slotPage) && v.Has(tree.Key{Hi: w.ino, Lo: lo}) {
		bytes = w.leftCharge(1)
	}
	switch {
	case v.Has(w.key(absentBit | lo)):
		bytes += layerCharge(absentBit, len(layerMark))
	case !v.Has(w.key(lo)):
	case lo < slotEntry:
		bytes += pageSize
	default:
		value, _ := v.Get(w.key(lo))
		bytes += layerCharge(lo, len(value))
	}
	return bytes
}
