package inodes

import "bfsd/internal/core/fsop"

// An object in a snapshot, and a directory .snapshot, have the live inode number with a tag above
// it, both in handles and in attributes. All such numbers exceed fsop.InoLast, by which front ends
// know them.
//
//	form    of                         number
//	narrow  a directory .snapshot      narrowTag(0) | inode number
//	narrow  an object in a snapshot    narrowTag(1 + ID % narrowSlots) | inode number
//	wide    a directory .snapshot      SnapshotDirBits | inode number
//	wide    an object in a snapshot    LayerBits(ID) | inode number
//	wide    the same, beyond the limit SnapshotDirBits | LayerBits(ID) | inode number
//
// Narrow numbers are below 2^53, so JavaScript does not round them. They have bit 42 set, which
// tells them from the wide ones below 2^53: no cluster had made 2^42 inodes before
// RulesNarrowNumbers.
//
// A number never changes, because Linux takes a handle with another file id for stale. So the
// snapshots and directories from before RulesNarrowNumbers stay wide. The state chooses the form,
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

// KeepWideNumbers notes what exists when the feature level reaches RulesNarrowNumbers.
func (s *State) KeepWideNumbers() {
	s.FirstNarrowDir = s.NextIno
	if s.Snapshots != nil {
		s.LastWideLayer = s.Snapshots.LastID
	}
}

func (s *State) isNarrow(layer uint64) bool {
	return s.Rules >= fsop.RulesNarrowNumbers && layer > s.LastWideLayer
}

// sharesTag reports whether two layers cannot exist at the same time.
func (s *State) sharesTag(a, b uint64) bool {
	if s.isNarrow(a) && s.isNarrow(b) && a%narrowSlots == b%narrowSlots {
		return true
	}
	return LayerBits(a) == LayerBits(b)
}

// NumberIn returns the number that an inode has in a snapshot.
func (s *State) NumberIn(l *Layer, ino uint64) uint64 {
	switch {
	case !s.isNarrow(l.ID):
		return LayerBits(l.ID) | ino
	case ino >= narrowLimit:
		return SnapshotDirBits | LayerBits(l.ID) | ino
	}
	return narrowTag(1+l.ID%narrowSlots) | ino
}

// SnapshotDirNumber returns the number of the directory .snapshot in a live one.
func (s *State) SnapshotDirNumber(dir uint64) uint64 {
	if s.Rules < fsop.RulesNarrowNumbers || dir < s.FirstNarrowDir || dir >= narrowLimit {
		return SnapshotDirBits | dir
	}
	return narrowTag(0) | dir
}

// LiveNumber is the inverse of NumberIn and SnapshotDirNumber. It does not check the tag.
func (s *State) LiveNumber(tagged uint64) uint64 {
	if s.Rules >= fsop.RulesNarrowNumbers && tagged < narrowEnd && tagged&narrowLimit != 0 {
		return tagged % narrowLimit
	}
	return tagged & fsop.InoLast
}

// NamesSnapshotDir reports whether a number is that of a directory .snapshot.
func (s *State) NamesSnapshotDir(number uint64) bool {
	return number == s.SnapshotDirNumber(s.LiveNumber(number))
}
