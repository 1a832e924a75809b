package fsstate

import (
	"crypto/sha256"
	"slices"

	"bfsd/internal/tree"
)

// A restore makes a part of the live files what it was in a snapshot. It is a record in the state, which each Upkeep advances by a bounded
// step. So it survives every crash, and the file system is sound and in use between the steps.
//
// It walks the tree twice (restorewalk.go). The first walk removes each name that the snapshot does not have for the same inode. The second
// adds the missing names, and sets contents and attributes back (restorefile.go). An inode that is gone comes back with its number, and takes
// its pages back where they lie. So a rename is undone as a removal and a return, and neither copies anything. An inode that still exists
// outside the restored tree stays there, and a copy takes its place. Files that are made during the restore stay.
//
// Overwritten pages are copied back, while the snapshot of the present keeps what replaced them. For that a restore may take the file system
// beyond its size. The copies are shared again once the snapshots in between have gone (sweep.go).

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
	Checked  uint64 // names, by both walks
	Removed  uint64 // names
	Restored uint64 // names that came back, and files that were set back
	Copied   uint64 // bytes
	Skipped  uint64 // names that something else has taken meanwhile
}

// RestoreOverdraft is how many times its size a restore may fill a file system, if the replicas' disks have room for that.
const RestoreOverdraft = 2

// restore is the record of the last restore.
type restore struct {
	Snapshot, Undo string
	Open           bool
	Progress       RestoreProgress

	Layer  uint64
	Source uint64 // the inode at the path in the snapshot; 0: none, so the path goes
	Born   uint64 // inodes from this number on were made after it began
	Depth  uint64 // the number of directories above At, which have pairs of their own
	At     visit
	File   filling
	Wants  need // what it lacked for its next action
}

// need is what an action of a restore adds.
type need struct{ Used, Live, Inodes uint64 }

var (
	restoreKey     = tree.Key{Hi: snapshotTag, Lo: 1<<62 | 1}
	restorePathKey = tree.Key{Hi: snapshotTag, Lo: 1<<62 | 2}
	restoreToKey   = tree.Key{Hi: snapshotTag, Lo: 1<<62 | 3}
)

func visitKey(depth uint64) tree.Key { return tree.Key{Hi: snapshotTag, Lo: 13<<60 | depth&inoLast} }

func linkedKey(ino uint64) tree.Key { return tree.Key{Hi: snapshotTag, Lo: 14<<60 | ino} }

// restore returns the last restore, and whether it is running.
func (v view) restore() (r restore, running bool) {
	if b, ok := v.Get(restoreKey); !ok || decodeAll(b, &r) != nil || r.File.Page > pageMax {
		return restore{}, false
	}
	return r, r.Progress.State.Running()
}

func (v view) restoreOrder(r *restore) RestoreOrder {
	path, _ := v.Get(restorePathKey)
	to, _ := v.Get(restoreToKey)
	return RestoreOrder{Snapshot: r.Snapshot, Path: string(path), To: string(to), Undo: r.Undo, Open: r.Open}
}

// roomToRestore reports whether a restore may take so much. The live files stay within the file system's limits.
func (s *super) roomToRestore(n need) bool {
	most := RestoreOverdraft * min(s.bytesMax, 1<<62)
	if s.room > 0 {
		most = min(most, s.room)
	}
	return !exceeds(s.used(), n.Used, most) && !exceeds(s.bytes, n.Live, s.bytesMax) && !exceeds(s.inodes, n.Inodes, s.inodesMax)
}

// beginRestore checks an order, takes its snapshot and records the restore. The caller stores the snapshots' head.
func (fs *FS) beginRestore(o *RestoreOrder, r *CommandSnapshotsResult) {
	v := fs.view()
	l := v.super.snapshots.called(o.Snapshot)
	switch _, running := v.restore(); {
	case running:
		r.Status = ENOTEMPTY
	case l == nil:
		r.Status = ENOENT
	case o.Undo == "":
		r.Status = EINVAL
	default:
		r.Status = v.super.snapshots.mayOrder(&SnapshotOrder{Create: o.Undo}, 0)
	}
	if r.Status != OK {
		return
	}
	source := v.checkPaths(l, o, r)
	if r.Status != OK {
		return
	}
	job := restore{Snapshot: o.Snapshot, Undo: o.Undo, Open: o.Open, Layer: l.ID, Source: source, Born: fs.super.nextIno, At: visit{Live: rootIno, Source: rootIno}}
	job.Progress.State = RestoreRemoving
	fs.takeSnapshot(fs.changeSnapshots(), o.Undo, false)
	fs.super.secret = sha256.Sum256(slices.Concat(fs.super.secret[:], fs.super.snapshots.newest().Salt[:])) // so inodes that return can get other generations
	fs.putParts(restorePathKey, restorePathKey, []byte(o.Path))
	fs.putParts(restoreToKey, restoreToKey, []byte(o.To))
	fs.tree.Put(restoreKey, appendValue(nil, &job))
}

func (fs *FS) endRestore(r *restore, state RestoreState) {
	*r = restore{Snapshot: r.Snapshot, Undo: r.Undo, Open: r.Open, Progress: r.Progress}
	r.Progress.State = state
	fs.tree.DeleteRange(visitKey(0), linkedKey(inoLast))
	fs.tree.Put(restoreKey, appendValue(nil, r))
}

// The cost of a restore's actions, of which a step takes as much as moving its pages.
const (
	costOfLook   = 1
	costOfChange = 8 // of a name, an inode or a page
)

// restoring is a step of a restore.
type restoring struct {
	*FS
	job       restore
	layer     *layer
	names     []string // of the live path
	elsewhere bool     // that is not the path in the snapshot
	budget    int
}

// then returns the view of the snapshot.
func (j *restoring) then() view { return j.view().of(j.layer) }

// continueRestore takes a step of the restore, if one is running.
func (fs *FS) continueRestore() {
	job, running := fs.view().restore()
	if !running {
		return
	}
	j := restoring{FS: fs, job: job, budget: costOfChange * fs.step()}
	if j.layer = fs.super.snapshots.find(func(l *layer) bool { return l.ID == job.Layer }); j.layer == nil {
		fs.endRestore(&job, RestoreCancelled)
		return
	}
	o := fs.view().restoreOrder(&job)
	if j.elsewhere = o.To != ""; j.elsewhere {
		o.Path = o.To
	}
	j.names, _ = pathNames(o.Path)
	for j.job.Wants = (need{}); j.budget > 0 && j.job.Wants == (need{}) && j.job.Progress.State.Running(); j.budget -= costOfLook {
		j.act()
	}
	fs.tree.Put(restoreKey, appendValue(nil, &j.job))
	if len(fs.effects.pairs) > 0 { // effects cannot say that contents have changed, so copies begin anew
		fs.effects.pairs, fs.effects.rules = fs.effects.pairs[:0], true
	}
}

// has reports whether there is space for an action. If not, the restore waits, and must try the same action again.
func (j *restoring) has(n need) bool {
	if !j.super.roomToRestore(n) {
		j.job.Wants = n
	}
	return j.job.Wants == need{}
}
