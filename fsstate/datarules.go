package fsstate

import "strings"

// rulesData is the version from which
//
//   - the first SETATTR or WRITE clears the verifier of an exclusive CREATE,
//   - a full file system has a reserve for operations that free space,
//   - directories may have more than LinkMax subdirectories,
//   - file times follow a clock that is set back (clock.go),
//   - the file system is full before the replicas' disks are (room.go),
//   - an operation may come with an Arrival: the state refuses late ones, distinguishes retransmissions from new calls, and
//     derives handles that no client can compute.
const rulesData Rules = 2

// reserveMax bounds the reserve, in bytes. On a small file system it is a 64th of the total.
const reserveMax = 1 << 20

// reserve returns how many bytes are kept for renames that free space (roomToRename).
func (s *super) reserve() uint64 {
	if s.rules < rulesData {
		return 0
	}
	return min(s.bytesMax/64, reserveMax)
}

// available returns how many bytes all other operations may still use.
func (s *super) available() uint64 { return s.limit() - min(s.used(), s.limit()) }

// limit returns how many bytes are in use when the file system is full.
func (s *super) limit() uint64 {
	if s.room > 0 {
		return min(s.bytesMax-s.reserve(), s.room)
	}
	return s.bytesMax - s.reserve()
}

// total returns the size that users see: what is used plus what is free, apart from the reserve. Programs like df show the difference between
// size and free space as used.
func (s *super) total() uint64 {
	if s.room > 0 && s.room < s.bytesMax {
		return min(max(s.room, s.used()), s.bytesMax)
	}
	return s.bytesMax
}

// roomToRename reports whether an entry's new name may take n more bytes. NFS clients rename an open file to ".nfs…" instead of
// removing it, and remove that name when the file is closed. This must work on a full file system too.
func (s *super) roomToRename(n uint64, name string) bool {
	if s.rules >= rulesData && silly(name) {
		return s.bytes <= s.bytesMax && n <= s.bytesMax-s.bytes
	}
	return s.fits(n)
}

// silly reports whether NFS clients give such names to open files.
func silly(name string) bool { return len(name) > len(".nfs") && strings.HasPrefix(name, ".nfs") }

// linksMax is the highest link count that subdirectories may give a directory. ext4 and XFS have no limit in practice.
func (s *super) linksMax() uint32 {
	if s.rules < rulesData {
		return LinkMax
	}
	return 1<<31 - 1
}

// written records that a file's data or attributes have changed. This ends the use of the verifier of its exclusive CREATE (RFC
// 1813 §3.3.8). Clients reuse verifiers after a boot or on a cloned machine, so it is cleared.
func (s *super) written(n *inode) {
	if s.rules >= rulesData && n.exclusive {
		n.exclusive, n.extra = false, 0
	}
}
