package diff

import (
	"sort"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/inodes"
	"bfsd/fsstate/internal/layout"
)

// weighedMax bounds the keys that one WeighSnapshots looks at, and so its result.
const weighedMax = 1 << 14

// scale is a WeighSnapshots in progress.
type scale struct {
	inodes.View
	layers  []*inodes.Layer // of the snapshots
	weights []fsop.Weight
	index   map[[2]int]int // in weights, by First and Last
	budget  int
}

// Weigh answers fsop.WeighSnapshots.
func Weigh(v inodes.View, a *fsop.WeighSnapshots) *fsop.WeighSnapshotsResult {
	r := &fsop.WeighSnapshotsResult{Cursor: a.Cursor}
	if a.Cursor.Ino > fsop.InoLast || a.Cursor.Slot > layout.SlotEntryMax {
		return &fsop.WeighSnapshotsResult{Head: fsop.Head{Status: fsop.EINVAL}}
	}
	s := scale{View: v, index: map[[2]int]int{}, budget: weighedMax}
	if v.State.FeatureLevel >= fsop.LevelReach {
		s.budget /= 8
	}
	v.State.Snapshots.Find(func(l *inodes.Layer) bool {
		s.layers, r.Names = append(s.layers, l), append(r.Names, l.Name)
		return false
	})
	for at := &r.Cursor; s.budget > 0; {
		next := v.FirstKeys(inodes.VersionKey(at.Ino, at.Layer), inodes.VersionKey(fsop.InoLast, ^uint64(0)), 1)
		if r.Done = next == nil; r.Done {
			break
		}
		if ino := next[0].Hi & fsop.InoLast; ino != at.Ino || next[0].Lo != at.Layer {
			*at = fsop.Cursor{Ino: ino, Layer: next[0].Lo}
		}
		versions := v.Versions(at.Ino, 0, at.Layer)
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
func (s *scale) add(after uint64, w *inodes.Version, bytes int64) {
	first, last := s.after(after, w.Ino), s.after(w.Layer, 0)-1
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
func (s *scale) weigh(versions []inodes.Version, slot uint64) uint64 {
	if len(versions) == 0 {
		return 0
	}
	w, older := &versions[len(versions)-1], versions[:len(versions)-1]
	held, bound := s.heldInPlace(w)
	if len(older) == 0 {
		s.add(0, w, int64(w.Bytes+held))
		return 0
	}
	if slot == 0 {
		s.add(older[len(older)-1].Layer, w, int64(w.RecordCharge()))
		if charge := w.FateCharge(); charge > 0 { // the older version takes it over
			s.add(0, w, int64(charge))
		}
		if older[0].Layer <= w.Lender { // the lender's pages go with its own snapshots, or with those in between
			s.add(w.Lender, w, int64(w.Copied*fsop.PageSize))
			s.add(0, w, -int64(w.Copied*fsop.PageSize))
		}
		slot = layout.SlotPage
	}
	sources, end := []uint64{w.Key(0).Hi}, uint64(layout.SlotEntryMax+1)
	inPlace := slot < layout.SlotPage+bound
	switch {
	case inPlace:
		sources, end = append(sources, w.Ino), layout.SlotPage+bound
	case w.InTail(slot - layout.SlotPage):
		sources, end = append(sources, w.Ino), layout.SlotPage+w.End
	case slot < layout.SlotPage+w.From:
		end = layout.SlotPage + w.From
	}
	slots, next := s.Slots(sources, slot, end, max(0, s.budget)/len(older)+1)
	for _, lo := range slots {
		decided := uint64(0)
		for i := len(older) - 1; i >= 0 && decided == 0; i-- {
			if s.budget--; s.Decides(&older[i], lo) {
				decided = older[i].Layer
			}
		}
		s.add(decided, w, int64(s.ChargeAt(w, lo)))
		if inPlace && !s.Decides(w, lo) {
			s.add(decided, w, fsop.PageSize)
		}
	}
	return next & layout.SlotEntryMax
}

// heldInPlace returns how many bytes of a removed file's pages count for a version's layer. They
// lie below bound.
func (s *scale) heldInPlace(w *inodes.Version) (bytes, bound uint64) {
	if n := new(inodes.Inode); s.IsRemoved(w.Ino, n) {
		if r := layout.RemovalAt(s.Reader, n.Extra); r.Layer == w.Layer {
			return r.Held, min(w.Bound, layout.PagesOf(n.Size))
		}
	}
	return 0, 0
}
