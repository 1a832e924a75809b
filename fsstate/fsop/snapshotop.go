package fsop

import (
	"errors"
	"fmt"
	"strings"
)

// SetSnapshots takes or deletes snapshots, or changes their schedule. Nothing else deletes a
// snapshot before its time.
type SetSnapshots struct {
	Command   []byte // an encoded SnapshotSetCommand
	Signature []byte // of an operator, on SnapshotSetCommandDomain and then Command
}

// SnapshotSetCommand is what an operator signs. Like a PolicyCommand it cannot be executed twice. It has
// all its effects or none.
type SnapshotSetCommand struct {
	Replaces uint64    // the version before
	Delete   []string  // names
	Create   string    // a name, or ""
	Schedule *Schedule // nil: as before. Snapshots that a new one does not keep go with its first snapshot
}

// SnapshotSetCommandDomain precedes the command in the signed message, so that the signature is valid for
// nothing else.
const SnapshotSetCommandDomain = "bfsd/snapshots/1 "

const snapshotSetCommandMax = LayersMax * (SnapshotNameMax + 4)

// EncodeSnapshotSetCommand returns the encoding of a command.
func EncodeSnapshotSetCommand(o *SnapshotSetCommand) []byte { return AppendValue(nil, o) }

// SetSnapshotsResult answers SetSnapshots:
//   - EPERM: no operator signed the command
//   - ENOTSYNC: it does not replace the version in force
//   - EINVAL: the new name or the schedule is invalid
//   - ENOENT: a snapshot to delete does not exist
//   - EEXIST: the new name is taken
//   - EFBIG: operators have SnapshotsByHandMax snapshots
//   - EAGAIN: too many deleted snapshots have not been freed yet.
type SetSnapshotsResult struct {
	Head
	Version uint64 // always the one in force
}

// GetSnapshots lists the snapshots.
type GetSnapshots struct{}

// GetSnapshotsResult answers GetSnapshots.
type GetSnapshotsResult struct {
	Head
	Version   uint64
	Schedule  Schedule
	Due       Time           // of the schedule's next snapshot; 0: none
	Snapshots []SnapshotInfo // the oldest first
	Bytes     uint64         // that all hold beyond the live files, deleted ones included
	Freeing   uint32         // deleted snapshots whose room is not free yet; at least 1 while other room is being freed
}

// SnapshotInfo describes a snapshot.
type SnapshotInfo struct {
	Name      string
	Taken     Time
	Scheduled bool
	// Bytes is what it holds and no newer snapshot needs. Older ones may need some of it, so
	// deleting the oldest few frees the sum of theirs.
	Bytes uint64
}

// Kind implements Args.
func (*SetSnapshots) Kind() Kind { return KindSetSnapshots }

// Kind implements Args.
func (*GetSnapshots) Kind() Kind { return KindGetSnapshots }

// CheckSnapshotName says why a snapshot cannot have a name. Names need no quotes in a shell, and do
// not look like options.
func CheckSnapshotName(name string) error {
	const letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
	if name == "" || len(name) > SnapshotNameMax {
		return fmt.Errorf("the name of a snapshot has 1 to %d characters", SnapshotNameMax)
	}
	if strings.Trim(name[:1], letters) != "" || strings.Trim(name, letters+".-_") != "" {
		return errors.New("the name of a snapshot begins with a letter or digit, and goes on with these and . - _")
	}
	return nil
}

// SnapshotDir is the name of the directory with the snapshots of the directory that it is in,
// unless an operator has chosen another. It is in every live directory and in no listing, so
// programs that walk a tree do not find it. A real entry with the name wins.
const SnapshotDir = ".snapshot"

// CheckSnapshotDir says why that directory cannot have a name.
func CheckSnapshotDir(name string) error {
	if rest, hidden := strings.CutPrefix(name, "."); !hidden || CheckSnapshotName(rest) != nil || Silly(name) {
		return errors.New("the name of the snapshots' directory is a dot, then a letter or digit, then up to 63 of these and . - _; NFS clients use .nfs…")
	}
	return nil
}

const (
	// SnapshotNameMax is the longest name of a snapshot, in bytes.
	SnapshotNameMax = 64
	// SnapshotsByHandMax is the number of snapshots that operators may have beside those of the
	// schedule.
	SnapshotsByHandMax = 128

	// LayersMax bounds the snapshots, including deleted ones whose layers have not gone yet.
	LayersMax = 512
)

// Upkeep does a bounded part of the work that no user asks for: it takes the snapshot that is due,
// frees the room of deleted ones, goes on with a restore, lets removed files expire, and counts
// files for quotas.
//
// The state has no timers, so each replica's own front end sends it while Snapshot.NeedsUpkeep says
// so. It does nothing before its time, so anybody may send it, and faulty replicas cannot hold it
// up.
type Upkeep struct{}

// UpkeepResult answers Upkeep.
type UpkeepResult struct {
	Head
	More bool // work is left
}

// Kind implements Args.
func (*Upkeep) Kind() Kind { return KindUpkeep }
