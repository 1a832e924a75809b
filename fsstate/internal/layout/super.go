package layout

import (
	"encoding/binary"
	"errors"

	"bfsd/fsstate/fsop"
	"bfsd/internal/base/tree"
)

// Super is the superblock: the counters and limits of the whole file system. Its record is
// big-endian, in this order, after a magic number that identifies the format. At LevelFirst the
// record is that of the first releases. At later levels it has another magic number, which those
// releases refuse, and has the fields from FeatureLevel on, from LevelAccess on with ahead, and from
// LevelNarrowNumbers on with the two after that. Once the handles are renewed, it ends with their
// two fields.
type Super struct {
	Last         fsop.Time // of the last operation that may have changed something
	NextIno      uint64    // never decreases
	Bytes        uint64    // in use, BytesMax at most
	Inodes       uint64
	BytesMax     uint64
	InodesMax    uint64
	Seed         fsop.Seed
	DupMax       uint64            // capacity of the duplicate-request cache, in answers
	DupCount     uint64            // answers in it
	DupNext      uint64            // answers ever added to it
	DupHand      uint64            // the machine that eviction examined last
	FeatureLevel fsop.FeatureLevel // in force
	Wall         fsop.Time         // see clock.go
	DupGone      uint64            // the position of the newest evicted answer to any machine that has no record left
	Secret       fsop.Seed         // for the handles of new files; zero until an operation came with an arrival
	Ahead        fsop.Time         // how far wall is ahead of the latest agreed time

	// Older directories and snapshots keep their wide inode numbers until LevelToday (inodes/numbers.go). Both
	// fields are 0 if the state began with narrow ones.
	FirstNarrowDir uint64 // NextIno when the level reached LevelNarrowNumbers
	LastWideLayer  uint64 // the ID of the last snapshot before that

	// Both fields are zero until the handles are renewed (inodes/handles.go).
	RenewedBelow uint64    // NextIno at that moment
	RenewalKey   fsop.Seed // secret

	// Not in the record, but computed from the pairs of inodes and member:
	Held uint64 // bytes that snapshots hold beyond the live files
	Room uint64 // how many bytes of files the replicas' disks have room for; 0: no limit (member/room.go)
}

// The magic numbers and lengths of the record, by feature level.
const (
	superMagic = uint64('b')<<56 | 'f'<<48 | 's'<<40 | 'd'<<32 | 2
	SuperLen   = 11*8 + len(fsop.Seed{})

	superMagicLevel = superMagic + 1
	superLenLevel   = SuperLen + 4 + 2*8 + len(fsop.Seed{})
	superLenAccess  = superLenLevel + 8
	superLenNarrow  = superLenAccess + 2*8
	superLenRenewed = superLenNarrow + 8 + len(fsop.Seed{})
)

// ErrSuper says that bytes are no record of a superblock.
var ErrSuper = errors.New("no valid superblock")

func (s *Super) counters() []*uint64 {
	return []*uint64{&s.NextIno, &s.Bytes, &s.Inodes, &s.BytesMax, &s.InodesMax, &s.DupMax, &s.DupCount, &s.DupNext, &s.DupHand}
}

// Encode returns the record, in the format of the feature level in force.
func (s *Super) Encode() []byte {
	magic := superMagic
	if s.FeatureLevel > fsop.LevelFirst {
		magic = superMagicLevel
	}
	b := AppendNumbers(make([]byte, 0, superLenNarrow), &magic, new(uint64(s.Last)))
	b = AppendNumbers(b, s.counters()...)
	b = append(b, s.Seed[:]...)
	if s.FeatureLevel > fsop.LevelFirst {
		b = binary.BigEndian.AppendUint32(b, uint32(s.FeatureLevel))
		b = binary.BigEndian.AppendUint64(b, uint64(s.Wall))
		b = binary.BigEndian.AppendUint64(b, s.DupGone)
		b = append(b, s.Secret[:]...)
	}
	if s.FeatureLevel >= fsop.LevelAccess {
		b = binary.BigEndian.AppendUint64(b, uint64(s.Ahead))
	}
	if s.FeatureLevel >= fsop.LevelNarrowNumbers {
		b = AppendNumbers(b, &s.FirstNarrowDir, &s.LastWideLayer)
	}
	if s.RenewedBelow > 0 {
		b = append(AppendNumbers(b, &s.RenewedBelow), s.RenewalKey[:]...)
	}
	return b
}

// Decode reads a record. The error is a *fsop.LevelError if a later release has written it.
func (s *Super) Decode(b []byte) error {
	switch {
	case len(b) == SuperLen && binary.BigEndian.Uint64(b) == superMagic:
		s.FeatureLevel = fsop.LevelFirst
	case len(b) >= SuperLen+4 && binary.BigEndian.Uint64(b) == superMagicLevel:
		// Later levels may have a longer record, so the level is checked before the length.
		s.FeatureLevel = fsop.FeatureLevel(binary.BigEndian.Uint32(b[SuperLen:]))
		if s.FeatureLevel > fsop.LevelNewest {
			return &fsop.LevelError{FeatureLevel: s.FeatureLevel}
		}
		length := superLenLevel
		if s.FeatureLevel >= fsop.LevelAccess {
			length = superLenAccess
		}
		if s.FeatureLevel >= fsop.LevelNarrowNumbers {
			length = superLenNarrow
		}
		if s.FeatureLevel >= fsop.LevelRenewal && len(b) == superLenRenewed {
			s.RenewedBelow = binary.BigEndian.Uint64(b[superLenNarrow:])
			s.RenewalKey = fsop.Seed(b[superLenNarrow+8:])
			b = b[:superLenNarrow]
		}
		if s.FeatureLevel <= fsop.LevelFirst || len(b) != length {
			return ErrSuper
		}
		s.Wall = fsop.Time(binary.BigEndian.Uint64(b[SuperLen+4:]))
		s.DupGone = binary.BigEndian.Uint64(b[SuperLen+12:])
		copy(s.Secret[:], b[SuperLen+20:])
		if s.FeatureLevel >= fsop.LevelAccess {
			s.Ahead = fsop.Time(binary.BigEndian.Uint64(b[superLenLevel:]))
		}
		if s.FeatureLevel >= fsop.LevelNarrowNumbers {
			ParseNumbers(b[superLenAccess:], &s.FirstNarrowDir, &s.LastWideLayer)
		}
	default:
		return ErrSuper
	}
	ParseNumbers(b[2*8:11*8], s.counters()...)
	s.Last = fsop.Time(binary.BigEndian.Uint64(b[8:]))
	copy(s.Seed[:], b[SuperLen-len(s.Seed):SuperLen])
	return nil
}

// Alone returns the superblock without what is computed from other pairs, and without what it
// says about snapshots and the duplicate-request cache's answers.
func (s *Super) Alone() Super {
	return Super{
		Last: s.Last, NextIno: s.NextIno, Bytes: s.Bytes, Inodes: s.Inodes, BytesMax: s.BytesMax, InodesMax: s.InodesMax, Seed: s.Seed,
		DupMax: s.DupMax, FeatureLevel: s.FeatureLevel, Wall: s.Wall, Secret: s.Secret, Ahead: s.Ahead, FirstNarrowDir: s.FirstNarrowDir,
		RenewedBelow: s.RenewedBelow, RenewalKey: s.RenewalKey,
	}
}

// Check verifies that the record in the tree equals the superblock in memory, and that each pair
// has an owner.
func (s *Super) Check(r tree.Reader, report Report) {
	b, _ := r.Get(tree.Key{})
	stored := Super{Held: s.Held, Room: s.Room}
	if err := stored.Decode(b); err != nil {
		report("superblock: %v", err)
	} else if stored != *s {
		report("superblock: the tree has %+v, in memory is %+v", stored, *s)
	}
	for i, next := range Ranges[1:] {
		report.Stray(r, tree.Key{Hi: Ranges[i].Last + 1}, tree.Key{Hi: next.First})
	}
}

// Store writes the record to a tree.
func (s *Super) Store(t *tree.Tree) { t.Put(tree.Key{}, s.Encode()) }
