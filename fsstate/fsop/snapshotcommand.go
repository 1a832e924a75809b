package fsop

// CommandSnapshots keeps or restores a snapshot, or names their directory.
type CommandSnapshots struct {
	Command   []byte // an encoded SnapshotCommand
	Signature []byte // of an operator, on SnapshotCommandDomain and then Command
}

// SnapshotCommand is what an operator signs. It shares its versions with SnapshotSetCommand. The first
// field after Replaces that is set counts.
type SnapshotCommand struct {
	Replaces  uint64
	Keep      string // a snapshot that the schedule must not delete
	Directory string // the new name of SnapshotDir
	Cancel    bool   // the restore stops where it is
	Restore   *RestoreCommand
}

// RestoreCommand makes the live files at a path what they were in a snapshot (package restore).
type RestoreCommand struct {
	Snapshot string
	// Path is absolute, without "." and ".."; symbolic links are not followed. The snapshot must
	// have it, unless the command undoes the last restore.
	Path string
	To   string // where they go instead; it must not exist, but its directory must. "": at Path
	Undo string // the name of the snapshot that is taken first
	Open bool   // files may come into an export that admits other machines than theirs did
}

// SnapshotCommandDomain precedes the command in the signed message, so that the signature is valid
// for nothing else.
const SnapshotCommandDomain = "bfsd/snapshot-command/1 "

const snapshotCommandMax = 2*PathMax + 1024

// EncodeSnapshotCommand returns the encoding of a command.
func EncodeSnapshotCommand(c *SnapshotCommand) []byte { return AppendValue(nil, c) }

// CommandSnapshotsResult answers CommandSnapshots, with the statuses of SetSnapshotsResult and
// these:
//   - ENOTEMPTY: another restore has not ended
//   - ENOENT, ENOTDIR, EEXIST or EINVAL with Failed: that part of a path is missing, no directory,
//     in the way or invalid
//   - EXDEV: files of the export Failed would come into another.
type CommandSnapshotsResult struct {
	Head
	Failed string
	Live   bool // Failed is a path of the live files, not of the snapshot
}

// DescribeSnapshots reads what GetSnapshots does not. It is for operators.
type DescribeSnapshots struct{}

// DescribeSnapshotsResult answers DescribeSnapshots.
type DescribeSnapshotsResult struct {
	Head
	Directory string
	Command   RestoreCommand // of the last restore; the zero value if there was none
	Progress  RestoreProgress
	Waiting   bool   // the restore goes on when there is more space
	TooLarge  bool   // with Waiting: the live files alone would exceed the size, or the number of files
	Free      uint64 // bytes
}

// Kind implements Args.
func (*CommandSnapshots) Kind() Kind { return KindCommandSnapshots }

// Kind implements Args.
func (*DescribeSnapshots) Kind() Kind { return KindDescribeSnapshots }

// LevelRestoreChanges is the level from which a restore visits only what has changed since its
// snapshot, and brings a replaced file back at once. Caches are not concerned.
const LevelRestoreChanges FeatureLevel = 10

// RestoreState says how far a restore is.
type RestoreState uint8

// The states of a restore.
const (
	RestoreNone RestoreState = iota
	RestoreRemoving
	RestorePlacing
	RestoreDone
	RestoreCancelled // by an operator's command, or because its snapshot was deleted
)

// Running reports whether a restore has begun and not ended.
func (s RestoreState) Running() bool { return s == RestoreRemoving || s == RestorePlacing }

// RestoreProgress is what a restore has done.
type RestoreProgress struct {
	State    RestoreState
	Checked  uint64 // names that the walks have visited
	Removed  uint64 // names
	Restored uint64 // names that came back, and files that were set back
	Copied   uint64 // bytes
	Skipped  uint64 // files that it has not restored: see RestoreNote
}

// RestoreOverdraft is how many times its size a restore may fill a file system, if the replicas'
// disks have room for that.
const RestoreOverdraft = 2
