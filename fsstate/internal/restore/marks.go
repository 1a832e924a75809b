package restore

import (
	"slices"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/inodes"
	"bfsd/fsstate/internal/layout"
	"bfsd/internal/base/tree"
)

// From fsop.LevelRestoreChanges on, a restore marks the inodes that have changed since its
// snapshot, and the directories above them in the snapshot. The layers list these inodes. Each
// marked directory has a list of its marked children. These have no names, because finding a name
// would take a search of the whole directory.
//
// The layers also list the changes outside the restored tree, which may be far more than the tree
// has files. So the scan of the layers and the first walk take turns, step by step. If the walk
// ends first, the marks are not used. If the scan does, the walk begins again, and both walks visit
// only what has changed (changes.go).
//
// The first walk also marks each inode that it unlinks. A user may have moved it after the scan,
// and the second walk must bring it back to its old place.

// marking is the stored progress of the marks. Its zero value is the beginning, so a restore from
// an earlier feature level can take it up.
type marking struct {
	Scanned uint64 // the highest inode number that the scan has dealt with
	Yields  bool   // the next step belongs to the walk
	Links   uint64 // the number of links so far

	Dir        uint64 // a marked directory that is not yet in its parent's list; 0: none
	File, Slot uint64 // the same for a hard-linked file, and the last of its parents that has it

	Walk  uint64 // counts the walks since the scan has ended; 0 until then
	Again bool   // the first walk has marked a hard-linked file, and may have passed its other names
}

// mark is the record of a marked inode.
type mark struct {
	First uint64 // the number of the first link in a directory's list; 0: it is empty
	Walk  uint64 // the last walk that has visited the inode by a name
}

// link is an element of a directory's list.
type link struct {
	Ino   uint64
	Next  uint64 // lower than its own number; 0: it is the last
	Plain bool   // it is neither a directory nor hard-linked, so the first walk passes it
}

// These keys lie between visitKey and linkedKey, and go with them.
var markingKey = tree.Key{Hi: layout.SnapshotTag, Lo: 13<<60 | 1<<fsop.InoBits}

func markKey(ino uint64) tree.Key {
	return tree.Key{Hi: layout.SnapshotTag, Lo: 13<<60 | 2<<fsop.InoBits | ino&fsop.InoLast}
}

func linkKey(number uint64) tree.Key {
	return tree.Key{Hi: layout.SnapshotTag, Lo: 13<<60 | 3<<fsop.InoBits | number&fsop.InoLast}
}

// get returns a record, or its zero value if it is missing or invalid.
func get[T any](v inodes.View, k tree.Key) (record T, ok bool) {
	b, ok := v.Get(k)
	if !ok || fsop.DecodeAll(b, &record) != nil {
		return *new(T), false
	}
	return record, true
}

// usesMarks reports whether marks can save this restore any work.
func (j *restoring) usesMarks() bool {
	var top inodes.Inode
	if j.State.FeatureLevel < fsop.LevelRestoreChanges || j.elsewhere {
		return false
	}
	return j.then().Inode(j.job.Source, &top) && top.Type == fsop.TypeDirectory
}

// scanning reports whether this step belongs to the scan of the layers.
func (j *restoring) scanning() bool {
	m := j.marks
	return m != nil && m.Walk == 0 && !m.Yields && j.job.Progress.State == fsop.RestoreRemoving
}

// scanNext marks the next inode that has changed.
func (j *restoring) scanNext() {
	v := j.View()
	ino, layer := j.then().NextChanged(min(j.marks.Scanned, fsop.InoLast), nil)
	j.budget -= len(j.State.Snapshots.Layers) / inodes.CostOfChange
	if ino >= j.layer.NextIno {
		j.beginWalk(fsop.RestoreRemoving)
		j.marks.Walk, j.marks.Again = 1, false
		return
	}
	v.ReadAhead(ino, j.layer.ID, false, func() []uint64 { return v.InLayer(layer, ino) })
	j.places.Pass(v, &inodes.Version{Ino: ino, Layer: layer}, j.marks.Scanned)
	j.marks.Scanned = ino
	j.mark(ino)
}

// markUnlinked marks an inode that the first walk takes a name from.
func (j *restoring) markUnlinked(ino uint64) {
	if j.marks == nil {
		return
	}
	j.mark(ino)
	j.marks.Again = j.marks.Again || j.marks.File != 0
}

// mark marks an inode, if the snapshot has it. No earlier mark may be unfinished.
func (j *restoring) mark(ino uint64) {
	var old inodes.Inode
	if !j.then().Inode(ino, &old) || j.View().Has(markKey(ino)) {
		return
	}
	j.Keys.Put(markKey(ino), fsop.AppendValue(nil, new(mark)))
	switch {
	case old.Type == fsop.TypeDirectory:
		j.marks.Dir = ino
	case old.Parent == 0:
		j.marks.File, j.marks.Slot = ino, 0
	default:
		j.addLink(old.Parent, link{Ino: ino, Plain: true})
	}
}

// unfinished reports whether a marked inode is missing in a parent's list.
func (m *marking) unfinished() bool { return m != nil && (m.Dir != 0 || m.File != 0) }

// markParent puts such an inode into the list of one parent.
func (j *restoring) markParent() {
	if j.marks.Dir == 0 {
		j.markParentOfFile()
		return
	}
	var old inodes.Inode
	dir := j.marks.Dir
	j.marks.Dir = 0
	if dir == j.job.Source || dir == layout.RootIno {
		return
	}
	if !j.places.Near(dir) && !slices.Contains(inodes.Neighbors(j.marks.Scanned), dir) {
		j.places.Jump()
	}
	if j.then().Inode(dir, &old) {
		j.addLink(old.Parent, link{Ino: dir})
	}
}

func (j *restoring) markParentOfFile() {
	m, then := j.marks, j.then()
	sources := then.Sources(m.File, j.layer.ID)
	j.budget -= len(sources) / inodes.CostOfChange
	slots, _ := then.Slots(sources, max(layout.SlotEntry, m.Slot+1), layout.SlotEntryMax+1, 1)
	if len(slots) == 0 || slots[0] <= m.Slot {
		m.File = 0
		return
	}
	m.Slot = slots[0]
	if dir := m.Slot &^ layout.SlotEntry; then.NamesIn(m.File, dir) > 0 {
		j.addLink(dir, link{Ino: m.File})
	}
}

// addLink adds to a directory's list, and marks the directory.
func (j *restoring) addLink(dir uint64, l link) {
	parent, marked := get[mark](j.View(), markKey(dir))
	if !marked {
		j.marks.Dir = dir
	}
	j.marks.Links++
	l.Next, parent.First = parent.First, j.marks.Links
	j.Keys.Put(linkKey(parent.First), fsop.AppendValue(nil, &l))
	j.Keys.Put(markKey(dir), fsop.AppendValue(nil, &parent))
	j.budget -= inodes.CostOfChange
}
