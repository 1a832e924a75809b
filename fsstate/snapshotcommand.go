package fsstate

// CommandSnapshots keeps or restores a snapshot, or names their directory.
type CommandSnapshots struct {
	Command   []byte // an encoded SnapshotCommand
	Signature []byte // of an operator, on SnapshotCommandDomain and then Command
}

// SnapshotCommand is what an operator signs. It shares its versions with SnapshotOrder. The first field after Replaces that is set counts.
type SnapshotCommand struct {
	Replaces  uint64
	Keep      string // a snapshot that the schedule must not delete
	Directory string // the new name of SnapshotDir
	Cancel    bool   // the restore stops where it is
	Restore   *RestoreOrder
}

// RestoreOrder makes the live files at a path what they were in a snapshot (restore.go).
type RestoreOrder struct {
	Snapshot string
	// Path is absolute, without "." and ".."; symbolic links are not followed. The snapshot must have it, unless the order undoes the last restore.
	Path string
	To   string // where they go instead; it must not exist, but its directory must. "": at Path
	Undo string // the name of the snapshot that is taken first
	Open bool   // files may come into an export that admits other machines than theirs did
}

// SnapshotCommandDomain precedes the command in the signed message, so that the signature is valid for nothing else.
const SnapshotCommandDomain = "bfsd/snapshot-command/1 "

const snapshotCommandMax = 2*PathMax + 1024

// EncodeSnapshotCommand returns the encoding of a command.
func EncodeSnapshotCommand(c *SnapshotCommand) []byte { return appendValue(nil, c) }

// CommandSnapshotsResult answers CommandSnapshots, with the statuses of SetSnapshotsResult and these:
//   - ENOTEMPTY: another restore has not ended
//   - ENOENT, ENOTDIR, EEXIST or EINVAL with Failed: that part of a path is missing, no directory, in the way or invalid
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
	Order     RestoreOrder // of the last restore; the zero value if there was none
	Progress  RestoreProgress
	Waiting   bool   // the restore goes on when there is more space
	TooLarge  bool   // with Waiting: the live files alone would exceed the size, or the number of files
	Free      uint64 // bytes
}

// Kind implements Args.
func (*CommandSnapshots) Kind() Kind { return KindCommandSnapshots }

// Kind implements Args.
func (*DescribeSnapshots) Kind() Kind { return KindDescribeSnapshots }

func (a *CommandSnapshots) check() *OpError {
	if len(a.Command) > snapshotCommandMax || len(a.Signature) > signatureMax {
		return refuse(EBADOP, "a command about snapshots of %d bytes with a signature of %d", len(a.Command), len(a.Signature))
	}
	return nil
}

func (fs *FS) commandSnapshots(a *CommandSnapshots) *CommandSnapshotsResult {
	r := new(CommandSnapshotsResult)
	var c SnapshotCommand
	if r.Status = fs.decodeOrder(SnapshotCommandDomain, a.Command, a.Signature, &c); r.Status != OK {
		return r
	}
	switch {
	case c.Replaces != fs.view().getSnapshots().Version:
		r.Status = ENOTSYNC
	case c.Keep != "":
		r.Status = fs.keepSnapshot(c.Keep)
	case c.Directory != "":
		r.Status = fs.nameSnapshotDir(c.Directory)
	case c.Cancel:
		if job, running := fs.view().restore(); running {
			fs.endRestore(&job, RestoreCancelled)
		}
	case c.Restore != nil:
		fs.beginRestore(c.Restore, r)
	default:
		r.Status = EINVAL
	}
	if r.Status == OK {
		s := fs.changeSnapshots()
		s.Version++
		fs.putSnapshotsHead(s)
	}
	return r
}

func (fs *FS) keepSnapshot(name string) Status {
	switch l := fs.super.snapshots.called(name); {
	case l == nil:
		return ENOENT
	case l.Scheduled && fs.super.snapshots.byHand() >= SnapshotsByHandMax:
		return EFBIG
	}
	l := fs.changeSnapshots().called(name)
	l.Scheduled = false
	fs.tree.Put(layerKey(l.ID), appendValue(nil, l))
	return OK
}

func (fs *FS) nameSnapshotDir(name string) Status {
	if CheckSnapshotDir(name) != nil {
		return EINVAL
	}
	fs.changeSnapshots().directory = name
	fs.tree.Put(directoryKey, []byte(name))
	fs.effects.rules = true // copies must learn which lookups they cannot answer
	return OK
}

func (v view) describeSnapshots(*DescribeSnapshots) *DescribeSnapshotsResult {
	job, running := v.restore()
	return &DescribeSnapshotsResult{
		Directory: v.super.snapshots.dirName(), Order: v.restoreOrder(&job), Progress: job.Progress,
		Waiting: running && !v.super.roomToRestore(job.Wants), Free: v.super.available(),
		TooLarge: running && !v.super.roomToRestore(need{Live: job.Wants.Live, Inodes: job.Wants.Inodes}),
	}
}
