package layout

import "bfsd/fsstate/fsop"

// reserveMax bounds the reserve, in bytes. On a small file system it is a 64th of the total.
const reserveMax = 1 << 20

// reserve returns how many bytes are kept for renames that free space (RoomToRename).
func (s *Super) reserve() uint64 {
	if s.FeatureLevel < fsop.LevelData {
		return 0
	}
	return min(s.BytesMax/64, reserveMax)
}

// Available returns how many bytes all other operations may still use.
func (s *Super) Available() uint64 { return s.Limit() - min(s.Used(), s.Limit()) }

// Limit returns how many bytes are in use when the file system is full.
func (s *Super) Limit() uint64 {
	if s.Room > 0 {
		return min(s.BytesMax-s.reserve(), s.Room)
	}
	return s.BytesMax - s.reserve()
}

// Total returns the size that users see: what is used plus what is free, apart from the reserve.
// Programs like df show the difference between size and free space as used.
func (s *Super) Total() uint64 {
	if s.Room > 0 && s.Room < s.BytesMax {
		return min(max(s.Room, s.Used()), s.BytesMax)
	}
	return s.BytesMax
}

// RoomToRename reports whether an entry's new name may take n more bytes. NFS clients rename an
// open file to ".nfs…" instead of removing it, and remove that name when the file is closed. This
// must work on a full file system too.
func (s *Super) RoomToRename(n uint64, name string) bool {
	if s.FeatureLevel >= fsop.LevelData && fsop.Silly(name) {
		return s.FitsReserve(n)
	}
	return s.Fits(n)
}

// FitsReserve reports whether the live files may take n more bytes if they use the reserve.
func (s *Super) FitsReserve(n uint64) bool { return s.Bytes <= s.BytesMax && n <= s.BytesMax-s.Bytes }

// LinksMax is the highest link count that subdirectories may give a directory. ext4 and XFS have no
// limit in practice.
func (s *Super) LinksMax() uint32 {
	if s.FeatureLevel < fsop.LevelData {
		return fsop.LinkMax
	}
	return 1<<31 - 1
}

// LimitsFit reports whether the files fit into new limits; 0 is no limit.
func (s *Super) LimitsFit(maxBytes, maxInodes uint64) bool {
	return (maxBytes == 0 || maxBytes >= s.Used()) && (maxInodes == 0 || maxInodes >= s.Inodes)
}

// SetLimits sets the limits that are not 0.
func (s *Super) SetLimits(maxBytes, maxInodes uint64) {
	if maxBytes != 0 {
		s.BytesMax = maxBytes
	}
	if maxInodes != 0 {
		s.InodesMax = maxInodes
	}
}

// Fits reports whether n more bytes may be charged.
func (s *Super) Fits(n uint64) bool { return s.Bytes <= s.BytesMax && n <= s.Available() }

// FitsLive reports whether the live files alone may take n more bytes. Renames may have used some of
// the reserve, so half of it counts as free.
func (s *Super) FitsLive(n uint64) bool { return s.Bytes+n <= s.BytesMax-s.reserve()/2 }

// Used returns how many bytes files and snapshots take.
func (s *Super) Used() uint64 { return s.Bytes + s.Held }
