package inodes

import (
	"crypto/sha256"
	"slices"

	"bfsd/fsstate/internal/layout"
	"bfsd/internal/fsop"
	"bfsd/internal/tree"
)

// A restore makes a part of the live files what it was in a snapshot. It is a record in the state,
// which each Upkeep advances by a bounded step. So it survives every crash, and the file system is
// sound and in use between the steps.
//
// It walks the tree twice (restorewalk.go). The first walk removes each name that the snapshot does
// not have for the same inode. The second adds the missing names, and sets contents and attributes
// back (restorefile.go). An inode that is gone comes back with its number, and takes its pages back
// where they lie. So a rename is undone as a removal and a return, and neither copies anything. An
// inode that still exists outside the restored tree stays there, and a copy takes its place. Files
// that are made during the restore stay.
//
// Overwritten pages are copied back, while the snapshot of the present keeps what replaced them.
// For that a restore may take the file system beyond its size. The copies are shared again once the
// snapshots in between have gone (sweep.go).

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
	Wants  need // what it lacked for its next action
}

// need is what an action of a restore adds.
type need struct{ Used, Live, Inodes uint64 }

var (
	restoreKey     = tree.Key{Hi: layout.SnapshotTag, Lo: 1<<62 | 1}
	restorePathKey = tree.Key{Hi: layout.SnapshotTag, Lo: 1<<62 | 2}
	restoreToKey   = tree.Key{Hi: layout.SnapshotTag, Lo: 1<<62 | 3}
)

func visitKey(depth uint64) tree.Key {
	return tree.Key{Hi: layout.SnapshotTag, Lo: 13<<60 | depth&fsop.InoLast}
}

func linkedKey(ino uint64) tree.Key { return tree.Key{Hi: layout.SnapshotTag, Lo: 14<<60 | ino} }

// restore returns the last restore, and whether it is running.
func (v View) restore() (r restore, running bool) {
	if b, ok := v.Get(restoreKey); !ok || fsop.DecodeAll(b, &r) != nil || r.File.Page > layout.PageMax {
		return restore{}, false
	}
	return r, r.Progress.State.Running()
}

func (v View) restoreOrder(r *restore) fsop.RestoreOrder {
	path, _ := v.Get(restorePathKey)
	to, _ := v.Get(restoreToKey)
	return fsop.RestoreOrder{Snapshot: r.Snapshot, Path: string(path), To: string(to), Undo: r.Undo, Open: r.Open}
}

// roomToRestore reports whether a restore may take so much. The live files stay within the file
// system's limits.
func (s *State) roomToRestore(n need) bool {
	most := fsop.RestoreOverdraft * min(s.BytesMax, 1<<62)
	if s.Room > 0 {
		most = min(most, s.Room)
	}
	return !exceeds(s.Used(), n.Used, most) && !exceeds(s.Bytes, n.Live, s.BytesMax) && !exceeds(s.Inodes, n.Inodes, s.InodesMax)
}

// beginRestore checks an order, takes its snapshot and records the restore. The caller stores the
// snapshots' head.
func (t *Table) beginRestore(o *fsop.RestoreOrder, r *fsop.CommandSnapshotsResult) {
	v := t.View()
	l := v.State.Snapshots.Called(o.Snapshot)
	switch _, running := v.restore(); {
	case running:
		r.Status = fsop.ENOTEMPTY
	case l == nil:
		r.Status = fsop.ENOENT
	case o.Undo == "":
		r.Status = fsop.EINVAL
	default:
		r.Status = v.State.Snapshots.mayOrder(&fsop.SnapshotOrder{Create: o.Undo}, 0)
	}
	if r.Status != fsop.OK {
		return
	}
	source := v.checkPaths(l, o, r)
	if r.Status != fsop.OK {
		return
	}
	job := restore{Snapshot: o.Snapshot, Undo: o.Undo, Open: o.Open, Layer: l.ID, Source: source, Born: t.State.NextIno, At: visit{Live: layout.RootIno, Source: layout.RootIno}}
	job.Progress.State = fsop.RestoreRemoving
	t.takeSnapshot(t.ChangeSnapshots(), o.Undo, false)
	t.State.Secret = sha256.Sum256(slices.Concat(t.State.Secret[:], t.State.Snapshots.Newest().Salt[:])) // so inodes that return can get other generations
	layout.PutLong(t.tree, restorePathKey, restorePathKey, []byte(o.Path))
	layout.PutLong(t.tree, restoreToKey, restoreToKey, []byte(o.To))
	t.tree.Put(restoreKey, fsop.AppendValue(nil, &job))
}

func (t *Table) endRestore(r *restore, state fsop.RestoreState) {
	*r = restore{Snapshot: r.Snapshot, Undo: r.Undo, Open: r.Open, Progress: r.Progress}
	r.Progress.State = state
	t.tree.DeleteRange(visitKey(0), linkedKey(fsop.InoLast))
	t.tree.Put(restoreKey, fsop.AppendValue(nil, r))
}

// The cost of a restore's actions, of which a step takes as much as moving its pages.
const (
	costOfLook   = 1
	CostOfChange = 8 // of a name, an inode or a page
)

// restoring is a step of a restore.
type restoring struct {
	*Table
	job       restore
	layer     *Layer
	names     []string // of the live path
	elsewhere bool     // that is not the path in the snapshot
	budget    int
	places    reach
	listed    uint64 // the directory of the last entry
}

// then returns the view of the snapshot.
func (j *restoring) then() View { return j.View().Of(j.layer) }

// continueRestore takes a step of the restore, if one is running.
func (t *Table) continueRestore() {
	job, running := t.View().restore()
	if !running {
		return
	}
	j := restoring{Table: t, job: job, budget: CostOfChange * t.Step()}
	if j.layer = t.State.Snapshots.Find(func(l *Layer) bool { return l.ID == job.Layer }); j.layer == nil {
		t.endRestore(&job, fsop.RestoreCancelled)
		return
	}
	o := t.View().restoreOrder(&job)
	if j.elsewhere = o.To != ""; j.elsewhere {
		o.Path = o.To
	}
	j.names, _ = pathNames(o.Path)
	for j.job.Wants = (need{}); j.budget > 0 && !j.places.spent(t.View()) && j.job.Wants == (need{}) && j.job.Progress.State.Running(); j.budget -= costOfLook {
		j.act()
	}
	t.tree.Put(restoreKey, fsop.AppendValue(nil, &j.job))
	t.effects.Escalate() // they cannot say that contents have changed
}

// has reports whether there is space for an action. If not, the restore waits, and must try the
// same action again.
func (j *restoring) has(n need) bool {
	if !j.State.roomToRestore(n) {
		j.job.Wants = n
	}
	return j.job.Wants == need{}
}
