package restore

import (
	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/inodes"
)

// replaceDepthMax bounds the directories whose rights replaceAtOnce compares.
const replaceDepthMax = 64

// replaceAtOnce brings back the old file of a name that the first walk has just removed, so the
// name is never missing. It leaves the file to the second walk if that depends on the rest of the
// first: for its inode number, for its other names, or for space.
func (j *restoring) replaceAtOnce(dir *inodes.Inode, name string, old *inodes.Inode) {
	var n inodes.Inode
	single := old.Type != fsop.TypeDirectory && old.Nlink == 1
	if j.State.FeatureLevel < fsop.LevelRestoreChanges || !single || j.View().Inode(old.Ino, &n) {
		return
	}
	whole := inodes.Need{Used: old.Used, Live: old.Used + inodes.EntryCharge(name), Inodes: 1}
	if !fits(j.State, whole) || !j.rightsAreRestored() {
		return
	}
	free, _, _ := j.View().Find(dir.Ino, name)
	if !j.places.Near(old.Ino) {
		j.places.Jump()
		if j.State.FeatureLevel >= fsop.LevelToday { // the directory's other old files are probably its neighbors
			j.View().ReadAhead(old.Ino, j.layer.ID, true, func() []uint64 { return inodes.Neighbors(old.Ino) })
			j.places.Visit(j.View(), old.Ino)
		}
	}
	if j.bringBack(dir, free, name, old, &n) {
		j.enter(&n, old, true)
	}
}

// rightsAreRestored reports whether the directories from the top of the restored tree down to the
// present one have the rights that they had in the snapshot. Otherwise an old file could get new
// readers, until the second walk closes them.
func (j *restoring) rightsAreRestored() bool {
	top := uint64(len(j.names))
	if j.job.Depth > top+replaceDepthMax {
		return false
	}
	for depth := top; depth <= j.job.Depth; depth++ {
		at := j.job.At
		if depth < j.job.Depth {
			at, _ = get[visit](j.View(), visitKey(depth))
		}
		j.budget--
		var n, old inodes.Inode
		if !j.View().Inode(at.Live, &n) || !j.then().Inode(at.Source, &old) || !n.SameRights(&old) {
			return false
		}
	}
	return true
}
