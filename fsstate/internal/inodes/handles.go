package inodes

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/layout"
)

// Under LevelFirst an inode's generation followed from the seed, which cluster.toml shows. A
// renewal ends that without touching a record: from then on, the generation of each inode that
// existed is the stored one XOR a mask, which follows from a secret key and the inode number. So it
// costs the same for any number of files, and covers snapshots and what is restored from them.
//
// Only records in the tree have the stored generation. An Inode has the one in force, and so have
// the facts that leave for caches, which know nothing of masks.
//
// The root keeps its handle. That follows from the seed in every cluster, and no directory guards it.

// generationOffset is the place of the generation in an inode's record.
const generationOffset = 32

// generationMask returns the XOR of an inode's stored generation and the one in force.
func (s *State) generationMask(ino uint64) uint64 {
	if ino >= s.RenewedBelow || ino <= layout.RootIno {
		return 0
	}
	return layout.Generation(&s.RenewalKey, ino)
}

// MaskRecord exchanges the stored generation and the one in force in an inode's record, in either
// direction. It changes the record in place, and returns it.
func (s *State) MaskRecord(ino uint64, record []byte) []byte {
	mask := s.generationMask(ino)
	if mask != 0 && len(record) >= InodeLen {
		field := record[generationOffset:]
		binary.BigEndian.PutUint64(field, binary.BigEndian.Uint64(field)^mask)
	}
	return record
}

// RenewHandles gives all inodes but the root other generations. It fails with ENOTSYNC if they have
// been renewed before. The caller releases the locks.
func (t *Table) RenewHandles(key fsop.Seed) fsop.Status {
	s := t.State
	if s.RenewedBelow > 0 {
		return fsop.ENOTSYNC
	}
	s.RenewedBelow, s.RenewalKey = s.NextIno, key
	s.Secret = sha256.Sum256(slices.Concat(s.Secret[:], key[:])) // it is still zero if no file was made since LevelFirst
	t.effects.Invalidate()
	return fsop.OK
}

// MayPredateSecrets reports whether the state may have had LevelFirst, and has not been renewed. No
// state records its first level, only whether that was below LevelNarrowNumbers.
func (s *State) MayPredateSecrets() bool {
	beganWide := s.FeatureLevel < fsop.LevelNarrowNumbers || s.FirstNarrowDir > 0
	return beganWide && s.RenewedBelow == 0
}

// probeSpacing is the inverse of the fraction by which HasComputableHandles advances. So it reads
// about 400 of four million inodes.
const probeSpacing = 32

// HasComputableHandles reports whether a live file, or one in a snapshot, has a handle that follows
// from the seed. Such files are older than all others, so the lowest inode number would tell, but a
// restore can give it another generation. Therefore later numbers are probed, too, ever more sparsely.
func (v View) HasComputableHandles() bool {
	if v.State.RenewedBelow > 0 {
		return false
	}
	for ino := v.NextInode(layout.RootIno); ino < v.State.NextIno; ino = v.NextInode(ino + ino/probeSpacing) {
		live, _ := v.Get(layout.InodeKey(ino))
		if v.isComputable(ino, live) {
			return true
		}
		for _, w := range v.Versions(ino, 0, ^uint64(0)) {
			if v.isComputable(ino, w.Record) {
				return true
			}
		}
	}
	return false
}

// isComputable judges a stored record. Exported directories are excepted, because MOUNT hands out
// their handles. So are those that a first state has for its exports: at any level they get
// their generations from the seed, and times near zero.
func (v View) isComputable(ino uint64, record []byte) bool {
	var n Inode
	if !n.Decode(ino, record) || n.Gen != layout.Generation(&v.State.Seed, ino) {
		return false
	}
	exported := v.State.Policy != nil && v.State.Policy.Regions[ino] != nil
	ofFirstState := n.Type == fsop.TypeDirectory && n.Atime < fsop.Second
	return !exported && !ofFirstState
}
