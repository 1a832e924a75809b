// Package restore makes a part of the live files what it was in a snapshot. A restore is a record
// in the state, which each Upkeep advances by a bounded step. So it survives every crash, and the
// file system is sound and in use between the steps. The package owns the keys of that record, and
// changes files only through inodes.Table.
//
// It walks the tree twice (walk.go). The first walk removes each name that the snapshot does
// not have for the same inode. The second adds the missing names, and sets contents and attributes
// back (file.go). An inode that is gone comes back with its number, and takes its pages back
// where they lie. So a rename is undone as a removal and a return, and neither copies anything. An
// inode that still exists outside the restored tree stays there, and a copy takes its place. Files
// that are made during the restore stay, and so do those that are changed (meanwhile.go).
//
// From fsop.LevelRestoreChanges on, the walks visit only what has changed (marks.go, changes.go), and
// the first one brings a replaced file back at once (replace.go).
//
// Overwritten pages are copied back, while the snapshot of the present keeps what replaced them.
// For that a restore may take the file system beyond its size. The copies are shared again once the
// snapshots in between have gone (inodes/sweep.go). Only neighboring snapshots can share a page:
// anything more would turn each inode's chain of versions into a tree.
package restore

import (
	"crypto/sha256"
	"slices"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/inodes"
	"bfsd/fsstate/internal/layout"
	"bfsd/internal/base/tree"
)

// Restorer runs the restores of one state, one at a time.
type Restorer struct {
	*inodes.Table
	Keys    layout.Part // layout.RestorePart
	Effects *layout.Effects
	Record  func(fsop.Source, fsop.Record) // adds to the audit log, whose paths depend on all names
}

func (t *Restorer) record(change fsop.Change, n *inodes.Inode, dir uint64, name string) {
	t.Record(fsop.SourceRestores, fsop.Record{Change: change, Type: n.Type, Ino: n.Ino, Dir: dir, Name: name})
}

// restore is the record of the last restore.
type restore struct {
	Snapshot, Undo string
	Open           bool
	Progress       fsop.RestoreProgress

	Layer  uint64
	Source uint64 // the inode at the path in the snapshot; 0: none, so the path goes
	Born   uint64 // inodes from this number on were made after it began
	Depth  uint64 // the number of directories above At, which have pairs of their own
	At     visit
	File   filling
	Wants  inodes.Need // what it lacked for its next action
}

var (
	restoreKey     = tree.Key{Hi: layout.SnapshotTag, Lo: 1<<62 | 1}
	restorePathKey = tree.Key{Hi: layout.SnapshotTag, Lo: 1<<62 | 2}
	restoreToKey   = tree.Key{Hi: layout.SnapshotTag, Lo: 1<<62 | 3}
)

func visitKey(depth uint64) tree.Key {
	return tree.Key{Hi: layout.SnapshotTag, Lo: 13<<60 | depth&fsop.InoLast}
}

func linkedKey(ino uint64) tree.Key { return tree.Key{Hi: layout.SnapshotTag, Lo: 14<<60 | ino} }

// load returns the last restore, and whether it is running.
func load(v inodes.View) (r restore, running bool) {
	if b, ok := v.Get(restoreKey); !ok || fsop.DecodeAll(b, &r) != nil || r.File.Page > layout.PageMax {
		return restore{}, false
	}
	return r, r.Progress.State.Running()
}

func restoreCommand(v inodes.View, r *restore) fsop.RestoreCommand {
	path, _ := v.Get(restorePathKey)
	to, _ := v.Get(restoreToKey)
	return fsop.RestoreCommand{Snapshot: r.Snapshot, Path: string(path), To: string(to), Undo: r.Undo, Open: r.Open}
}

// fits reports whether a restore may take so much. The live files stay within the file
// system's limits.
func fits(s *inodes.State, n inodes.Need) bool {
	most := fsop.RestoreOverdraft * min(s.BytesMax, 1<<62)
	if s.Room > 0 {
		most = min(most, s.Room)
	}
	return !inodes.Exceeds(s.Used(), n.Used, most) && !inodes.Exceeds(s.Bytes, n.Live, s.BytesMax) && !inodes.Exceeds(s.Inodes, n.Inodes, s.InodesMax)
}

// Start checks a command, takes its snapshot and records the restore. The caller stores the
// snapshots' head.
func (t *Restorer) Start(o *fsop.RestoreCommand, r *fsop.CommandSnapshotsResult) {
	v := t.View()
	l := v.State.Snapshots.Called(o.Snapshot)
	switch _, running := load(v); {
	case running:
		r.Status = fsop.ENOTEMPTY
	case l == nil:
		r.Status = fsop.ENOENT
	case o.Undo == "", fsop.CheckSnapshotName(o.Undo) != nil:
		r.Status = fsop.EINVAL
	default:
		r.Status = v.State.Snapshots.MayTake(o.Undo)
	}
	if r.Status != fsop.OK {
		return
	}
	source := checkPaths(v, l, o, r)
	if r.Status != fsop.OK {
		return
	}
	job := restore{Snapshot: o.Snapshot, Undo: o.Undo, Open: o.Open, Layer: l.ID, Source: source, Born: t.State.NextIno, At: visit{Live: layout.RootIno, Source: layout.RootIno}}
	job.Progress.State = fsop.RestoreRemoving
	t.TakeSnapshot(t.ChangeSnapshots(), o.Undo, false)
	t.State.Secret = sha256.Sum256(slices.Concat(t.State.Secret[:], t.State.Snapshots.Newest().Salt[:])) // so inodes that return can get other generations
	t.Keys.PutLong(restorePathKey, restorePathKey, []byte(o.Path))
	t.Keys.PutLong(restoreToKey, restoreToKey, []byte(o.To))
	t.Keys.Put(restoreKey, fsop.AppendValue(nil, &job))
	t.Keys.DeleteRange(firstNoteKey, lastNoteKey)
	t.Watch()
}

// Cancel ends the restore where it is, if one is running.
func (t *Restorer) Cancel() {
	if job, running := load(t.View()); running {
		t.endRestore(&job, fsop.RestoreCancelled)
	}
}

func (t *Restorer) endRestore(r *restore, state fsop.RestoreState) {
	*r = restore{Snapshot: r.Snapshot, Undo: r.Undo, Open: r.Open, Progress: r.Progress}
	r.Progress.State = state
	t.Keys.DeleteRange(visitKey(0), linkedKey(fsop.InoLast))
	t.Keys.Put(restoreKey, fsop.AppendValue(nil, r))
}

// restoring is a step of a restore.
type restoring struct {
	*Restorer
	job       restore
	layer     *inodes.Layer
	names     []string // of the live path
	elsewhere bool     // that is not the path in the snapshot
	budget    int      // in looks at a key: see inodes.CostOfChange
	places    inodes.Reach
	listed    uint64   // the directory of the last entry
	marks     *marking // nil: the restore uses none
	touched   bool     // users have changed old inodes meanwhile
	judge     *copyJudge

	inException bool // it sets back a path below a seal's directory
	searched    bool // it has looked for the seals of a file's names, which ends the step: see inodes.RegionSearchMax
}

// then returns the view of the snapshot.
func (j *restoring) then() inodes.View { return j.View().Of(j.layer) }

// Continue takes a step of the restore, if one is running.
func (t *Restorer) Continue() {
	job, running := load(t.View())
	if !running {
		return
	}
	j := restoring{Restorer: t, job: job, budget: inodes.CostOfChange * t.Step(), touched: anyTouched(t.View())}
	if j.layer = t.State.Snapshots.Find(func(l *inodes.Layer) bool { return l.ID == job.Layer }); j.layer == nil {
		t.endRestore(&job, fsop.RestoreCancelled)
		return
	}
	o := restoreCommand(t.View(), &job)
	if j.elsewhere = o.To != ""; j.elsewhere {
		o.Path = o.To
	}
	j.names, _ = pathNames(o.Path)
	j.inException = !j.elsewhere && slices.ContainsFunc(t.View().Seals(), func(s fsop.Seal) bool { return isBelow(o.Path, s.Path) })
	if j.usesMarks() {
		m, _ := get[marking](t.View(), markingKey)
		j.marks = &m
	}
	for j.job.Wants = (inodes.Need{}); j.budget > 0 && !j.searched && !j.places.Spent(t.View()) && j.job.Wants == (inodes.Need{}) && j.job.Progress.State.Running(); j.budget-- {
		j.act()
	}
	if j.marks != nil && j.job.Progress.State.Running() {
		j.marks.Yields = !j.marks.Yields
		t.Keys.Put(markingKey, fsop.AppendValue(nil, j.marks))
	}
	t.Keys.Put(restoreKey, fsop.AppendValue(nil, &j.job))
	t.Effects.Escalate() // they cannot say that contents have changed
}

// has reports whether there is space for an action. If not, the restore waits, and must try the
// same action again.
func (j *restoring) has(n inodes.Need) bool {
	if !fits(j.State, n) {
		j.job.Wants = n
	}
	return j.job.Wants == inodes.Need{}
}

// Describe answers fsop.DescribeSnapshots.
func Describe(v inodes.View, _ *fsop.DescribeSnapshots) *fsop.DescribeSnapshotsResult {
	job, running := load(v)
	return &fsop.DescribeSnapshotsResult{
		Directory: v.State.Snapshots.DirName(), Command: restoreCommand(v, &job), Progress: job.Progress,
		Waiting: running && !fits(v.State, job.Wants), Free: v.State.Available(),
		TooLarge: running && !fits(v.State, inodes.Need{Live: job.Wants.Live, Inodes: job.Wants.Inodes}),
	}
}

// Running returns the ID of the layer that is being restored, 0 if there is none, and whether there
// is space for the next step.
func Running(v inodes.View) (layer uint64, ready bool) {
	if job, running := load(v); running {
		return job.Layer, fits(v.State, job.Wants)
	}
	return 0, false
}
