package inodes

import (
	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/layout"
	"bfsd/internal/base/tree"
)

// An object in a snapshot, and a directory .snapshot, have the live inode number with a tag above
// it, both in handles and in attributes. All such numbers exceed fsop.InoLast, by which front ends
// know them.
//
//	form    of                         number
//	narrow  a directory .snapshot      narrowTag(0) | inode number
//	narrow  an object in a snapshot    narrowTag(1 + Layer.slot) | inode number
//	wide    a directory .snapshot      SnapshotDirBits | inode number
//	wide    an object in a snapshot    LayerBits(ID) | inode number
//	wide    the same, beyond the limit SnapshotDirBits | LayerBits(ID) | inode number
//
// Narrow numbers are below 2^53, so JavaScript does not round them. They have bit 42 set, which
// tells them from the wide ones below 2^53: no cluster had made 2^42 inodes before
// LevelNarrowNumbers.
//
// Linux takes a handle with another file id for stale. So the snapshots and directories from before
// LevelNarrowNumbers stay wide until LevelToday, where they change once. The state chooses the form,
// not the front ends, so those of all releases show the same.

const (
	// narrowLimit is the first inode number that has no narrow form.
	narrowLimit = 1 << 42
	// narrowEnd is above all narrow numbers.
	narrowEnd = 1 << 53
	// narrowSlots is how many tags there are for snapshots: 991, which exceeds fsop.LayersMax.
	narrowSlots = (narrowEnd-(fsop.InoLast+1))/(2*narrowLimit) - 1
)

func narrowTag(slot uint64) uint64 { return fsop.InoLast + 1 + (2*slot+1)*narrowLimit }

// KeepWideNumbers notes what exists when the feature level reaches LevelNarrowNumbers.
func (s *State) KeepWideNumbers() {
	s.FirstNarrowDir = s.NextIno
	if s.Snapshots != nil {
		s.LastWideLayer = s.Snapshots.LastID
	}
}

// shiftsKey begins the list of the layers that have a shift.
var shiftsKey, lastShiftsKey = tree.Key{Hi: layout.SnapshotTag, Lo: 1<<62 | 1<<8}, tree.Key{Hi: layout.SnapshotTag, Lo: 1<<62 | 1<<8 | 0xff}

type layerShift struct{ ID, Shift uint64 }

// NarrowAllNumbers ends the wide numbers when the feature level reaches LevelToday. A wide layer
// whose narrow tag another one has gets the next free one.
func (t *Table) NarrowAllNumbers() {
	lastWide := t.State.LastWideLayer
	t.State.LastWideLayer = 0
	if lastWide == 0 || t.State.Snapshots == nil {
		return
	}
	var taken [narrowSlots]bool
	var shifts []layerShift
	s := t.ChangeSnapshots()
	for i := len(s.Layers) - 1; i >= 0; i-- { // the narrow ones come first, and keep their tags
		l := &s.Layers[i]
		for taken[l.slot()] {
			l.shift++
		}
		taken[l.slot()] = true
		if l.shift > 0 {
			shifts = append(shifts, layerShift{l.ID, l.shift})
		}
	}
	if shifts != nil {
		layout.PutLong(t.tree, shiftsKey, lastShiftsKey, fsop.AppendValue(nil, &shifts))
	}
}

// loadShifts reads what NarrowAllNumbers has stored, and reports whether it is valid.
func (v View) loadShifts(s *snapshots) bool {
	var shifts []layerShift
	b := layout.GetLong(v.Reader, shiftsKey, lastShiftsKey)
	if b != nil && fsop.DecodeAll(b, &shifts) != nil {
		return false
	}
	for _, stored := range shifts {
		if i, exists := s.LayerOf(stored.ID); exists {
			s.Layers[i].shift = stored.Shift
		}
	}
	return true
}

func (l *Layer) slot() uint64 { return (l.ID + l.shift) % narrowSlots }

func (s *State) isNarrow(layer uint64) bool {
	return s.FeatureLevel >= fsop.LevelNarrowNumbers && layer > s.LastWideLayer
}

// sharesTag reports whether a new layer cannot exist at the same time as another.
func (s *State) sharesTag(l *Layer, id uint64) bool {
	if s.isNarrow(l.ID) && s.isNarrow(id) && l.slot() == id%narrowSlots {
		return true
	}
	return LayerBits(l.ID) == LayerBits(id)
}

// NumberIn returns the number that an inode has in a snapshot.
func (s *State) NumberIn(l *Layer, ino uint64) uint64 {
	switch {
	case !s.isNarrow(l.ID):
		return LayerBits(l.ID) | ino
	case ino >= narrowLimit:
		return SnapshotDirBits | LayerBits(l.ID) | ino
	}
	return narrowTag(1+l.slot()) | ino
}

// SnapshotDirNumber returns the number of the directory .snapshot in a live one.
func (s *State) SnapshotDirNumber(dir uint64) uint64 {
	early := s.FeatureLevel < fsop.LevelToday && dir < s.FirstNarrowDir
	if s.FeatureLevel < fsop.LevelNarrowNumbers || early || dir >= narrowLimit {
		return SnapshotDirBits | dir
	}
	return narrowTag(0) | dir
}

// LiveNumber is the inverse of NumberIn and SnapshotDirNumber. It does not check the tag.
func (s *State) LiveNumber(tagged uint64) uint64 {
	if s.FeatureLevel >= fsop.LevelNarrowNumbers && tagged < narrowEnd && tagged&narrowLimit != 0 {
		return tagged % narrowLimit
	}
	return tagged & fsop.InoLast
}

// NamesSnapshotDir reports whether a number is that of a directory .snapshot.
func (s *State) NamesSnapshotDir(number uint64) bool {
	return number == s.SnapshotDirNumber(s.LiveNumber(number))
}
