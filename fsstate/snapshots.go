package fsstate

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"slices"

	"bfsd/internal/tree"
)

// Users' snapshots show the files as they were at a moment. (The type Snapshot is something else: a whole frozen state, which lives in
// one process.) They are pairs of the same tree as everything else, so checkpoints, transfers, backups and the page cache need not know them.
//
// Each snapshot has a layer. Taking one adds an empty layer. Before a pair of a file changes for the first time after that, its value goes to
// the newest layer (preserve.go). A snapshot reads a pair from the first layer that has it, from its own to the newest, or else from the live
// files (pastview.go). A deleted snapshot's layer goes piece by piece, and the next older one takes what it needs (merge.go).
//
// Removal and truncation copy nothing: the pages stay at their keys, as a tail of the newest layer (tail.go).
//
// Users reach snapshots through the directory .snapshot (snapshotdir.go, pasthandle.go). Operators' orders (snapshotop.go) and the schedule
// (schedule.go) take and delete them. Operators also restore (restore.go), compare (snapshotdiff.go) and weigh them (snapshotcost.go).

// rulesSnapshots is the version from which there are snapshots.
const rulesSnapshots Rules = 3

// rulesRestore is the version from which
//
//   - operators can restore, compare and keep snapshots, and name their directory,
//   - that directory exists without snapshots too, and a directory's owner can make an entry with its name,
//   - a directory in a snapshot has other handles for each way in, and every read checks the directories above (pastaccess.go),
//   - a snapshot remembers the export policy of its time, and gives no set-id privilege and no device,
//   - a truncation is one operation that needs no space (tail.go), and layers drop what no snapshot needs (sweep.go),
//   - the schedule withstands wrong clocks (retention.go),
//   - names in other users' directories are bounded by a quota, and a file counts for the export that it belongs to.
const rulesRestore Rules = 4

// KnowRestore says whether states under these rules know CommandSnapshots.
func (r Rules) KnowRestore() bool { return r >= rulesRestore }

// KnowSnapshots says whether states under these rules know snapshots.
func (r Rules) KnowSnapshots() bool { return r >= rulesSnapshots }

const (
	// SnapshotNameMax is the longest name of a snapshot, in bytes.
	SnapshotNameMax = 64
	// SnapshotsByHandMax is the number of snapshots that operators may have beside those of the schedule.
	SnapshotsByHandMax = 128

	layersMax = 512 // of snapshots, and of deleted ones whose layers have not gone yet
)

// snapshots is the part of the superblock about snapshots, nil until there is a schedule or an order. It is immutable.
type snapshots struct {
	snapshotsHead
	layers    []layer // the oldest first
	directory string  // the name that an operator has given to SnapshotDir; "": none
}

// snapshotsHead has a pair of its own, as has each layer.
type snapshotsHead struct {
	Version  uint64 // the number of orders so far
	LastID   uint64
	Changed  Time // when a snapshot last came or went
	Schedule Schedule
	Due      Time // of the schedule's next snapshot; 0: the state has had no time yet
}

type layer struct {
	ID        uint64 // rises with each snapshot
	Name      string
	Taken     Time
	NextIno   uint64 // the snapshot has no inode from this number on
	Salt      Seed   // of its handles; as secret as those of the live files
	Scheduled bool
	Deleted   bool

	policy *policy // the one that was replaced while this layer was the newest; nil: none was (pastaccess.go)
}

// The pairs of snapshotTag, by Lo:
//
//	0                                 the head
//	a layer's ID                      the layer
//	1<<62                             the name of the hidden directory
//	1<<62 | 1, 2, 3                   the last restore, and its two paths
//	1<<62 | layer's bits | inode      what is left to sweep of a version
//	2<<62 | a layer's ID              the bytes that it holds
//	3<<62 | a layer's ID<<8 | part    a part of its policy
//	13<<60 | depth                    a directory that the restore is in
//	14<<60 | inode number             the live inode that the restore has for a hard-linked one
var (
	snapshotsKey = tree.Key{Hi: snapshotTag}
	directoryKey = tree.Key{Hi: snapshotTag, Lo: 1 << 62}
)

func layerKey(id uint64) tree.Key { return tree.Key{Hi: snapshotTag, Lo: id} }

// heldKey is the key of the number of bytes in a layer.
func heldKey(id uint64) tree.Key { return tree.Key{Hi: snapshotTag, Lo: 1<<63 | id} }

// newest returns the newest snapshot, nil if there is none.
func (s *snapshots) newest() *layer {
	if s == nil {
		return nil
	}
	for i := len(s.layers) - 1; i >= 0; i-- {
		if !s.layers[i].Deleted {
			return &s.layers[i]
		}
	}
	return nil
}

// find returns the first snapshot for which is returns true, nil if there is none.
func (s *snapshots) find(is func(*layer) bool) *layer {
	if s == nil {
		return nil
	}
	for i := range s.layers {
		if l := &s.layers[i]; !l.Deleted && is(l) {
			return l
		}
	}
	return nil
}

// count returns the number of snapshots for which is returns true.
func (s *snapshots) count(is func(*layer) bool) (n int) {
	s.find(func(l *layer) bool {
		if is(l) {
			n++
		}
		return false
	})
	return n
}

func (s *snapshots) byHand() int { return s.count(func(l *layer) bool { return !l.Scheduled }) }

func (s *snapshots) called(name string) *layer {
	return s.find(func(l *layer) bool { return l.Name == name })
}

// changeSnapshots returns a copy of the superblock's part that is in force, and may be changed until the operation ends.
func (fs *FS) changeSnapshots() *snapshots {
	s := new(snapshots)
	if old := fs.super.snapshots; old != nil {
		*s = *old
		s.layers = slices.Clone(old.layers)
	}
	fs.super.snapshots = s
	return s
}

func (fs *FS) putSnapshotsHead(s *snapshots) {
	fs.tree.Put(snapshotsKey, appendValue(nil, &s.snapshotsHead))
}

// takeSnapshot adds a snapshot of the present files. The caller has checked the name and layersMax, and stores the head.
func (fs *FS) takeSnapshot(s *snapshots, name string, scheduled bool) {
	s.LastID++
	for slices.ContainsFunc(s.layers, func(l layer) bool { return layerBits(l.ID) == layerBits(s.LastID) }) {
		s.LastID++
	}
	s.Changed = fs.super.wallTime()
	l := layer{
		ID: s.LastID, Name: name, Taken: s.Changed, NextIno: fs.super.nextIno, Scheduled: scheduled,
		Salt: sha256.Sum256(binary.BigEndian.AppendUint64(slices.Concat(fs.super.seed[:], fs.super.secret[:]), s.LastID)),
	}
	s.layers = append(s.layers, l)
	fs.tree.Put(layerKey(l.ID), appendValue(nil, &l))
}

// deleteSnapshot hides a snapshot of s at once. Upkeep frees its room. The caller stores the head.
func (fs *FS) deleteSnapshot(s *snapshots, l *layer) {
	l.Deleted, s.Changed = true, fs.super.wallTime()
	fs.tree.Put(layerKey(l.ID), appendValue(nil, l))
}

// heldBy returns how many bytes a layer is charged.
func (v view) heldBy(id uint64) uint64 {
	bytes, _ := v.number(heldKey(id))
	return bytes
}

// hold changes the charge of a layer.
func (fs *FS) hold(id, before, after uint64) {
	if before == after {
		return
	}
	fs.super.held += after - before
	if sum := fs.view().heldBy(id) + after - before; sum > 0 {
		fs.putNumber(heldKey(id), sum)
	} else {
		fs.tree.Delete(heldKey(id))
	}
}

var errSnapshots = errors.New("invalid list of snapshots")

// loadSnapshots reads the snapshots from the tree, and how many bytes they hold.
func (fs *FS) loadSnapshots() (s *snapshots, held uint64, err error) {
	b, ok := fs.tree.Get(snapshotsKey)
	if !ok {
		return nil, 0, nil
	}
	s = new(snapshots)
	ok = decodeAll(b, &s.snapshotsHead) == nil && s.Schedule.Check() == nil
	fs.tree.Reader().Scan(layerKey(1), layerKey(1<<62-1), func(k tree.Key, b []byte) bool {
		var l layer
		ok = ok && decodeAll(b, &l) == nil && l.ID == k.Lo && l.ID <= s.LastID && l.NextIno <= inoLast+1 && CheckSnapshotName(l.Name) == nil && len(s.layers) < layersMax
		if ok {
			l.policy, ok = fs.view().loadFormerPolicy(l.ID)
		}
		s.layers, held = append(s.layers, l), held+fs.view().heldBy(l.ID)
		return ok
	})
	name, named := fs.tree.Get(directoryKey)
	if s.directory = string(name); !ok || named && CheckSnapshotDir(s.directory) != nil {
		return nil, 0, errSnapshots
	}
	return s, held, nil
}

// layerOf returns the index of the layer with a number.
func (s *snapshots) layerOf(id uint64) (int, bool) {
	if s == nil {
		return 0, false
	}
	return slices.BinarySearchFunc(s.layers, id, func(l layer, id uint64) int { return cmp.Compare(l.ID, id) })
}
