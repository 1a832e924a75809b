package restore

import (
	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/inodes"
	"bfsd/fsstate/internal/layout"
	"bfsd/internal/base/tree"
)

// From fsop.LevelToday on, a restore undoes only what happened before it began, which its first
// snapshot has. No snapshot has what users do later. So each change of theirs to an old inode leaves
// a mark, and the walks keep such a file as it is and where it is. Of a directory they keep the place
// and the attributes.
//
// Two kinds of file take no change, because it could not be kept: one that is half restored, and one
// that the restore has removed while a program had it open (inodes.Inode.Frozen).

// These keys lie between visitKey and linkedKey, and go with them. The first exists while users' changes are marked.
var watchKey = touchedKey(0)

func touchedKey(ino uint64) tree.Key {
	return tree.Key{Hi: layout.SnapshotTag, Lo: 13<<60 | 4<<fsop.InoBits | ino&fsop.InoLast}
}

var present = []byte{1}

// Watch makes users' changes leave marks, if a restore runs at a feature level that knows them.
func (t *Restorer) Watch() {
	if _, running := load(t.View()); running && t.State.FeatureLevel >= fsop.LevelToday {
		t.Keys.Put(watchKey, present)
	}
}

// Watches reports whether a user's change to files must pass Beside.
func (t *Restorer) Watches() bool { return t.State.Snapshots != nil && t.View().Has(watchKey) }

// Beside runs a user's change to files, and marks its object. It returns nil if it refuses the change.
func (t *Restorer) Beside(args fsop.Args, run func() fsop.Result) fsop.Result {
	job, _ := load(t.View())
	ino, moves := changedBy(t.View(), args)
	halfDone := ino != 0 && ino == job.File.Live && (job.File.Changed || job.File.Counted)
	if halfDone && !moves {
		return nil
	}
	r := run()
	done := r.Code() == fsop.OK || r.Code() == fsop.EAGAIN // a long change takes several steps
	if done && !halfDone && ino != 0 && ino < job.Born {
		t.Keys.Put(touchedKey(ino), present)
	}
	return r
}

// changedBy returns the inode that an operation would change in a way that a restore would undo; 0
// if there is none. moves says that it only gets another name.
func changedBy(v inodes.View, args fsop.Args) (ino uint64, moves bool) {
	object := *fsop.ObjectsOf(args)[0]
	switch a := args.(type) {
	case *fsop.Rename:
		_, ino, _ = v.Find(a.FromDir.Ino, a.FromName)
		return ino, true
	case *fsop.Link:
		return a.Object.Ino, true
	case *fsop.Create:
		if a.Set.Size != nil && a.How == fsop.Unchecked {
			_, ino, _ = v.Find(a.Dir.Ino, a.Name)
		}
		return ino, false
	case *fsop.Mkdir, *fsop.Symlink, *fsop.Mknod, *fsop.Remove, *fsop.Rmdir:
		return 0, false
	case *fsop.SetAttr:
		var n inodes.Inode
		onlyTimes := a.Set == fsop.SetAttrs{Atime: a.Set.Atime, Mtime: a.Set.Mtime, Umask: a.Set.Umask}
		if onlyTimes && v.LoadDir(object, &n) == fsop.OK { // they change with every entry anyway
			return 0, false
		}
	}
	return object.Ino, false
}

// anyTouched reports whether users have changed an old inode. If not, a step need not ask for each.
func anyTouched(v inodes.View) bool {
	return v.FirstKeys(touchedKey(1), touchedKey(fsop.InoLast), 1) != nil
}

// keeps reports whether a user has changed a live inode since the restore began, or a seal holds it,
// and notes that.
func (j *restoring) keeps(n *inodes.Inode) bool {
	changed := j.touched && j.View().Has(touchedKey(n.Ino))
	if !changed && !j.isSealed(n) {
		return false
	}
	j.note(fsop.RestoreKept, n)
	return true
}

// madeMeanwhile reports whether a live inode is younger than the restore.
func (j *restoring) madeMeanwhile(n *inodes.Inode) bool {
	return j.State.FeatureLevel >= fsop.LevelToday && n.Ino >= j.job.Born
}

// beforeRevival deals with the mark of an old inode for which a new one is about to be made. A user
// has either moved it, and it stays there, or removed it, and its number is free again.
func (j *restoring) beforeRevival(ino uint64) {
	var n inodes.Inode
	switch {
	case !j.touched:
	case !j.View().Inode(ino, &n):
		j.Keys.Delete(touchedKey(ino))
	case !j.elsewhere:
		j.keeps(&n)
	}
}

// placeLeft brings back a marked child that a user has taken out of its directory after the second
// walk had passed its name. It reports whether it has dealt with the child's link, at a slot.
func (j *restoring) placeLeft(dir *inodes.Inode, slot uint64, old *inodes.Inode) bool {
	if j.State.FeatureLevel < fsop.LevelToday || j.job.Progress.State != fsop.RestorePlacing {
		return false
	}
	name, source := entryAt(j.then(), dir.Ino, j.then().LostSlot(old.Ino, dir.Ino))
	_, _, taken := j.View().Find(dir.Ino, name)
	switch {
	case old.Parent == 0 && (taken || source != old.Ino): // the walk has dealt with its names, maybe by a copy
		return false
	case source != old.Ino:
		j.note(fsop.RestoreMissing, old)
		return false
	}
	j.place(dir, slot, name, source)
	return true
}

// noteRemoved records that a user has removed the directory that the second walk is in.
func (j *restoring) noteRemoved() {
	var old inodes.Inode
	placing := j.job.Progress.State == fsop.RestorePlacing
	if placing && j.State.FeatureLevel >= fsop.LevelToday && j.then().Inode(j.job.At.Source, &old) {
		j.note(fsop.RestoreMissing, &old)
	}
}
