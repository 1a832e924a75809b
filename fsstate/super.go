package fsstate

import (
	"encoding/binary"
	"errors"
)

// Seed is what generations and hash salts are derived from. Config's seed is public, as part of cluster.toml.
type Seed [32]byte

// super is the superblock: the counters and limits of the whole file system. Its record is big-endian, in this order, after a
// magic number that identifies the format. By RulesFirst the record is that of the first releases. By later rules it has another
// magic number, which those releases refuse, and has the fields from rules on, from rulesAccess on with ahead.
type super struct {
	last      Time   // of the last operation that may have changed something
	nextIno   uint64 // never decreases
	bytes     uint64 // in use, bytesMax at most
	inodes    uint64
	bytesMax  uint64
	inodesMax uint64
	seed      Seed
	dupMax    uint64 // capacity of the duplicate-request cache, in answers
	dupCount  uint64 // answers in it
	dupNext   uint64 // answers ever added to it
	dupHand   uint64 // the machine that eviction examined last
	rules     Rules  // in force
	wall      Time   // see clock.go
	dupGone   uint64 // the position of the newest evicted answer to any machine that has no record left
	secret    Seed   // for the handles of new files; zero until an operation came with an arrival
	ahead     Time   // how far wall is ahead of the latest agreed time

	// Not in the record, but in pairs of their own:
	policy       *policy
	keys         *memberKeys
	settings     *Settings
	quotas       quotas
	exportQuotas exportQuotas
	snapshots    *snapshots
	held         uint64 // bytes that snapshots hold beyond the live files
	room         uint64 // how many bytes of files the replicas' disks have room for; 0: no limit (room.go)
}

const (
	superMagic = uint64('b')<<56 | 'f'<<48 | 's'<<40 | 'd'<<32 | 2
	superLen   = 11*8 + len(Seed{})

	superMagicRules = superMagic + 1
	superLenRules   = superLen + 4 + 2*8 + len(Seed{})
	superLenAccess  = superLenRules + 8
)

var errSuper = errors.New("no valid superblock")

func (s *super) encode() []byte {
	magic := superMagic
	if s.rules > RulesFirst {
		magic = superMagicRules
	}
	b := make([]byte, 0, superLenAccess)
	for _, v := range [...]uint64{
		magic, uint64(s.last), s.nextIno, s.bytes, s.inodes, s.bytesMax, s.inodesMax,
		s.dupMax, s.dupCount, s.dupNext, s.dupHand,
	} {
		b = binary.BigEndian.AppendUint64(b, v)
	}
	b = append(b, s.seed[:]...)
	if s.rules > RulesFirst {
		b = binary.BigEndian.AppendUint32(b, uint32(s.rules))
		b = binary.BigEndian.AppendUint64(b, uint64(s.wall))
		b = binary.BigEndian.AppendUint64(b, s.dupGone)
		b = append(b, s.secret[:]...)
	}
	if s.rules >= rulesAccess {
		b = binary.BigEndian.AppendUint64(b, uint64(s.ahead))
	}
	return b
}

func (s *super) decode(b []byte) error {
	switch {
	case len(b) == superLen && binary.BigEndian.Uint64(b) == superMagic:
		s.rules = RulesFirst
	case len(b) >= superLen+4 && binary.BigEndian.Uint64(b) == superMagicRules:
		// Later rules may have a longer record, so the version is checked before the length.
		s.rules = Rules(binary.BigEndian.Uint32(b[superLen:]))
		if s.rules > RulesNewest {
			return &RulesError{s.rules}
		}
		length := superLenRules
		if s.rules >= rulesAccess {
			length = superLenAccess
		}
		if s.rules <= RulesFirst || len(b) != length {
			return errSuper
		}
		s.wall = Time(binary.BigEndian.Uint64(b[superLen+4:]))
		s.dupGone = binary.BigEndian.Uint64(b[superLen+12:])
		copy(s.secret[:], b[superLen+20:])
		if s.rules >= rulesAccess {
			s.ahead = Time(binary.BigEndian.Uint64(b[superLenRules:]))
		}
	default:
		return errSuper
	}
	for i, p := range [...]*uint64{
		&s.nextIno, &s.bytes, &s.inodes, &s.bytesMax, &s.inodesMax, &s.dupMax, &s.dupCount, &s.dupNext, &s.dupHand,
	} {
		*p = binary.BigEndian.Uint64(b[8*(i+2):])
	}
	s.last = Time(binary.BigEndian.Uint64(b[8:]))
	copy(s.seed[:], b[superLen-len(s.seed):superLen])
	return nil
}

// fits reports whether n more bytes may be charged.
func (s *super) fits(n uint64) bool { return s.bytes <= s.bytesMax && n <= s.available() }

// alone returns the superblock without the parts that have pairs of their own, and without the duplicate-request cache's answers.
func (s *super) alone() super {
	return super{
		last: s.last, nextIno: s.nextIno, bytes: s.bytes, inodes: s.inodes, bytesMax: s.bytesMax, inodesMax: s.inodesMax, seed: s.seed,
		dupMax: s.dupMax, rules: s.rules, wall: s.wall, secret: s.secret, ahead: s.ahead,
	}
}

// used returns how many bytes files and snapshots take.
func (s *super) used() uint64 { return s.bytes + s.held }
