package restore

import (
	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/inodes"
	"bfsd/fsstate/internal/layout"
)

// visit is a directory that a walk of a restore is in.
type visit struct {
	Live   uint64
	Source uint64 // the directory of the snapshot that it stands for; 0: none
	Slot   uint64 // of the last entry that the walk has dealt with
	Own    bool   // it gets Source's attributes
}

// act does the next thing.
func (j *restoring) act() {
	var dir inodes.Inode
	switch {
	case j.job.File.Live != 0:
		j.fill()
	case j.marks.unfinished():
		j.markParent()
	case j.scanning():
		j.scanNext()
	case !j.View().Inode(j.job.At.Live, &dir) || dir.Type != fsop.TypeDirectory: // somebody has removed it
		j.noteRemoved()
		j.ascend()
	case j.job.Progress.State == fsop.RestoreRemoving:
		j.removeNext(&dir)
	default:
		j.placeNext(&dir)
	}
}

// onPath reports whether the walk is above the restored tree, where it only follows the path.
func (j *restoring) onPath() bool { return j.job.Depth < uint64(len(j.names)) }

// aboveTop reports whether the next entry is above the restored tree, too.
func (j *restoring) aboveTop() bool { return j.job.Depth+1 < uint64(len(j.names)) }

func (j *restoring) descend(to visit) {
	j.Keys.Put(visitKey(j.job.Depth), fsop.AppendValue(nil, &j.job.At))
	j.job.Depth, j.job.At = j.job.Depth+1, to
}

// ascend leaves a directory. After the root, the next walk begins.
func (j *restoring) ascend() {
	r := &j.job
	switch {
	case r.Depth > 0:
		r.Depth, r.At = r.Depth-1, visit{}
		if b, _ := j.Keys.Get(visitKey(r.Depth)); fsop.DecodeAll(b, &r.At) != nil {
			j.endRestore(r, fsop.RestoreCancelled)
		}
	case r.Progress.State == fsop.RestoreRemoving && j.marks != nil && j.marks.Walk == 1 && j.marks.Again:
		j.beginWalk(fsop.RestoreRemoving)
	case r.Progress.State == fsop.RestoreRemoving && r.Source != 0:
		j.beginWalk(fsop.RestorePlacing)
	default:
		j.endRestore(r, fsop.RestoreDone)
	}
}

// beginWalk begins a walk at the root.
func (j *restoring) beginWalk(state fsop.RestoreState) {
	r := &j.job
	r.Progress.State, r.Depth = state, 0
	r.At = visit{Live: layout.RootIno, Source: layout.RootIno, Own: state == fsop.RestorePlacing && !j.onPath()}
	if j.marks != nil && j.marks.Walk > 0 {
		j.marks.Walk++
	}
}

// next returns the entry after the visit's slot in a directory of a view. ino is 0 if that slot has
// none, and slot is 0 after the last. live is the directory that the walk is in.
func (j *restoring) next(v inodes.View, dir uint64, live *inodes.Inode) (slot uint64, name string, ino uint64) {
	if j.followsChanges() {
		return j.nextChange(v, live)
	}
	after := j.job.At.Slot
	if j.onPath() && after == 0 {
		name = j.names[j.job.Depth]
		if slot, ino, found := v.Find(dir, name); found {
			j.places.Jump()
			return slot, name, ino
		}
		return layout.SlotEntryMax, name, 0
	}
	if j.onPath() || after >= layout.SlotEntryMax {
		return 0, "", 0
	}
	sources := []uint64{dir}
	if v.Past != nil {
		sources = v.Sources(dir, v.Past.ID)
		j.budget -= len(sources) / inodes.CostOfChange
	}
	slots, _ := v.Slots(sources, max(layout.SlotEntry, after+1), layout.SlotEntryMax+1, 1)
	if len(slots) == 0 {
		return 0, "", 0
	}
	name, ino = entryAt(v, dir, slots[0])
	j.meet(v, dir, ino, func() (next []uint64) {
		v.Entries(dir, after, func(_ []byte, _, ino uint64) bool {
			next = append(next, ino)
			return len(next) < inodes.PlacesMax
		})
		return append(next, inodes.Neighbors(ino)...)
	})
	return slots[0], name, ino
}

// meet counts the inode of an entry. The next ones are the directory's other entries, and in a tree
// that was made at once its neighbors. A directory that leads elsewhere cannot be foreseen.
func (j *restoring) meet(v inodes.View, dir, ino uint64, next func() []uint64) {
	j.View().ReadAhead(ino, j.layer.ID, v.Past != nil, next)
	if dir != j.listed && j.listed != 0 && !j.places.Near(ino) {
		j.places.Jump()
	}
	j.listed = dir
	j.places.Visit(v, ino)
}

// fixed reports whether the policy needs a directory where it is.
func (j *restoring) fixed(dir uint64) bool { return j.State.Policy != nil && j.State.Policy.Ways[dir] }

// removeNext deals with the next live name of a directory in the first walk.
func (j *restoring) removeNext(dir *inodes.Inode) {
	at := &j.job.At
	if at.Source == 0 && j.keeps(dir) { // it is checked here, because it may move while the walk is in it
		j.ascend()
		return
	}
	slot, name, ino := j.next(j.View(), dir.Ino, dir)
	if slot == 0 || j.elsewhere {
		unwanted := at.Source == 0 && dir.Size == 0 && !j.fixed(dir.Ino)
		if j.ascend(); unwanted {
			j.removeDirectory(dir)
		}
		return
	}
	at.Slot = slot
	if slot >= slotLink {
		j.visitMarked(dir, slot, ino)
		return
	}
	var n, old inodes.Inode
	if ino >= j.job.Born || !j.View().Inode(ino, &n) {
		return
	}
	j.job.Progress.Checked++
	if _, source, found := j.then().Find(at.Source, name); !found || !j.then().Inode(source, &old) {
		old = inodes.Inode{}
	}
	if n.Type == fsop.TypeDirectory {
		j.visitedByName(ino)
	}
	switch {
	case n.Type == fsop.TypeDirectory && old.Type == fsop.TypeDirectory && (old.Ino == ino || j.aboveTop() || j.fixed(ino)):
		j.descend(visit{Live: ino, Source: old.Ino})
	case n.Type == fsop.TypeDirectory:
		j.descend(visit{Live: ino})
	case j.aboveTop():
	case old.Ino != ino && j.keeps(&n):
	case old.Ino != ino:
		j.record(fsop.Removed, &n, dir.Ino, name)
		j.NoteRemoval(&n, inodes.Place{Dir: dir.Ino, Slot: slot})
		j.RemoveEntry(dir, slot, name)
		n.Frozen = j.State.FeatureLevel >= fsop.LevelToday // it counts only if this is the last name
		j.Unlink(&n, dir.Ino, j.State.WallTime())
		j.removed(dir, ino)
		j.replaceAtOnce(dir, name, &old)
	case old.Nlink > 1:
		j.keepLinked(ino)
	}
}

// keepLinked records that a hard-linked file has kept a name in the restored tree, so its other
// names return to it.
func (j *restoring) keepLinked(ino uint64) {
	j.Keys.Put(linkedKey(ino), layout.AppendNumbers(nil, &ino))
}

// removeDirectory removes the empty directory that the walk has just left, unless somebody has
// moved it.
func (j *restoring) removeDirectory(n *inodes.Inode) {
	var dir inodes.Inode
	b, _ := j.View().Get(layout.EntryKey(j.job.At.Live, j.job.At.Slot))
	if ino, name, _ := inodes.ParseEntry(b); ino == n.Ino && j.View().Inode(j.job.At.Live, &dir) && dir.Ino == n.Parent {
		j.budget -= inodes.CostOfChange * n.XattrCost()
		called := string(name)
		j.record(fsop.Removed, n, dir.Ino, called)
		j.NoteRemoval(n, inodes.Place{Dir: dir.Ino, Slot: j.job.At.Slot})
		j.RemoveEntry(&dir, j.job.At.Slot, called)
		j.Erase(n)
		dir.Nlink--
		j.removed(&dir, n.Ino)
	}
}

func (j *restoring) removed(dir *inodes.Inode, ino uint64) {
	j.markUnlinked(ino)
	j.TouchDir(dir, j.State.WallTime())
	j.job.Progress.Removed++
	j.budget -= inodes.CostOfChange
}

// placeNext deals with the next name of the snapshot's directory in the second walk.
func (j *restoring) placeNext(dir *inodes.Inode) {
	at := &j.job.At
	slot, name, source := j.next(j.then(), at.Source, dir)
	if at.Own && (at.Slot == 0 || slot == 0) && !j.setBackDirectory(dir) {
		return
	}
	if slot == 0 {
		j.ascend()
		return
	}
	if slot >= slotLink {
		j.visitMarked(dir, slot, source)
		return
	}
	if j.elsewhere && j.onPath() {
		if source = 0; !j.aboveTop() {
			source = j.job.Source
		}
	}
	j.place(dir, slot, name, source)
}

// setBackDirectory gives the walk's directory its old attributes, and reports whether there was space.
// It is closed before it is filled, and gets its times afterwards.
func (j *restoring) setBackDirectory(dir *inodes.Inode) bool {
	var old inodes.Inode
	if !j.then().Inode(j.job.At.Source, &old) || j.keeps(dir) {
		return true
	}
	before := *dir
	if j.job.At.Slot != 0 && j.State.FeatureLevel >= fsop.LevelToday { // a user may have changed the rest since
		old.UID, old.GID, old.Mode, old.Lists = dir.UID, dir.GID, dir.Mode, dir.Lists
		j.setBack(dir, &old, false)
		return true
	}
	if !j.copyXattrs(dir, &old) {
		return false
	}
	if j.limitCopy(&old, dir.Parent) {
		j.note(fsop.RestoreClosed, dir)
	}
	j.setBack(dir, &old, *dir != before)
	if !dir.SameRights(&before) {
		j.record(fsop.Permissions, dir, dir.Parent, "")
	}
	return true
}

// place gives a directory a name of the snapshot. Unless space is short, the walk goes on after a slot.
func (j *restoring) place(dir *inodes.Inode, slot uint64, name string, source uint64) {
	var old, n inodes.Inode
	known := j.then().Inode(source, &old)
	free, ino, taken := j.View().Find(dir.Ino, name)
	if known && !taken && free != 0 {
		if !j.bringBack(dir, free, name, &old, &n) {
			return
		}
	} else if !taken || !j.View().Inode(ino, &n) {
		n = inodes.Inode{}
	}
	j.job.At.Slot = slot
	if known && (old.Type == fsop.TypeDirectory || old.Nlink == 1) { // linkedDone does that for the others
		j.visitedByName(source)
	}
	if known || j.onPath() {
		j.job.Progress.Checked++
		j.enter(&n, &old, !taken)
	}
}

// enter goes on with the live inode that has the name of an old one. ours says that the restore has
// given it that name.
func (j *restoring) enter(n, old *inodes.Inode, ours bool) {
	switch {
	case n.Type == fsop.TypeDirectory && j.aboveTop():
		j.descend(visit{Live: n.Ino, Source: old.Ino, Own: ours})
	case !ours && j.madeMeanwhile(n) && !n.SameRights(old): // either its files or the old ones would get other readers
		j.note(fsop.RestoreKept, n)
	case n.Type == fsop.TypeDirectory && old.Type == fsop.TypeDirectory && (ours || n.Ino == old.Ino || n.UID == old.UID || j.fixed(n.Ino)):
		j.descend(visit{Live: n.Ino, Source: old.Ino, Own: true}) // not another user's, who could have moved it here to lose it
	case n.Ino == 0:
		if old.Ino == 0 { // a directory above a copy has gone
			j.then().Inode(j.job.Source, old)
		}
		j.note(fsop.RestoreMissing, old)
	case j.aboveTop() || (!ours && n.Ino != old.Ino):
		j.note(fsop.RestoreKept, n)
	default:
		if old.Nlink > 1 {
			if linked, _ := j.View().Number(linkedKey(old.Ino)); linked == linkedDone|n.Ino {
				j.limitLinked(n, old)
				return
			}
			j.Keys.Put(linkedKey(old.Ino), layout.AppendNumbers(nil, new(linkedDone|n.Ino)))
		}
		j.job.File = filling{Live: n.Ino, Source: old.Ino, Counted: ours}
		if n.Type == fsop.TypeSymlink || j.State.FeatureLevel >= fsop.LevelToday {
			j.fill() // a link is invalid without its target, and no user should meet a small file empty
		}
	}
}

// linkedDone marks a hard-linked file that has been set back by one of its names.
const linkedDone = 1 << 63

// bringBack gives a directory a name for an old inode, and reads the live one into n. It reports
// whether there was space.
func (j *restoring) bringBack(dir *inodes.Inode, slot uint64, name string, old, n *inodes.Inode) bool {
	now, linked := j.State.WallTime(), j.findLinked(dir, old, n) && j.sameSeal(dir, n) && !j.isSealed(n)
	wanted := inodes.Need{Live: inodes.EntryCharge(name)}
	if !linked {
		wanted.Inodes, wanted.Used, wanted.Live = 1, old.Lists.Size(), wanted.Live+old.Lists.Size()
	}
	if !linked && old.Type == fsop.TypeSymlink {
		if wanted.Live += old.Size; j.View().Has(layout.InodeKey(old.Ino)) {
			wanted.Used = old.Size
		}
	}
	if !j.has(wanted) {
		return false
	}
	if linked {
		n.Nlink++
		n.Ctime = now
		j.AddName(n, dir.Ino)
		j.Put(n)
		j.Reaccount(n)
	} else {
		j.beforeRevival(old.Ino)
		j.budget -= inodes.CostOfChange * j.Revive(n, old, dir, j.elsewhere)
	}
	j.AddEntry(dir, slot, name, n.Ino)
	j.record(fsop.Made, n, dir.Ino, name)
	j.TouchDir(dir, now)
	j.job.Progress.Restored++
	j.budget -= inodes.CostOfChange
	return true
}

// sameSeal reports whether a directory and a file are under one seal, or under none. No link may
// cross the border of a seal (inodes/seal.go).
func (j *restoring) sameSeal(dir, n *inodes.Inode) bool {
	v := j.View()
	if len(v.Seals()) == 0 {
		return true
	}
	j.budget -= inodes.RegionDepthMax / inodes.CostOfChange
	return v.SealOf(dir) == v.SealOf(n)
}

// isSealed reports whether a file in an exception is sealed by a name outside it.
func (j *restoring) isSealed(n *inodes.Inode) bool {
	if !j.inException || n.Parent != 0 {
		return false
	}
	j.searched = true
	return j.View().SealedBy(n) != nil
}

// findLinked reads the live inode that stands for a hard-linked old one into n, and reports whether
// there is one that may get another name. Outside the restored tree that is only the file itself,
// unchanged and in the same export.
func (j *restoring) findLinked(dir, old, n *inodes.Inode) bool {
	v := j.View()
	if old.Type == fsop.TypeDirectory || old.Nlink == 1 {
		return false
	}
	if linked, ok := v.Number(linkedKey(old.Ino)); ok {
		return v.Inode(linked&fsop.InoLast, n) && n.Type == old.Type && n.Nlink < fsop.LinkMax
	}
	linkable := !j.elsewhere && v.Inode(old.Ino, n) && n.Nlink < fsop.LinkMax
	unchanged := n.SameAttributes(old) && n.Size == old.Size && n.Atime == old.Atime
	if !linkable || !unchanged || !j.sameXattrs(n, old) {
		return false
	}
	if end := layout.SlotPage + layout.PagesOf(n.Size); n.Size > 0 {
		if changed, next := j.then().Suspects(n.Ino, nil, layout.SlotPage, end, 1); len(changed) > 0 || next != end {
			return false
		}
	}
	if v.State.Policy == nil || v.State.Policy.WholeTree() {
		return true
	}
	j.budget -= inodes.RegionDepthMax / inodes.CostOfChange
	if n.Parent == 0 {
		j.budget = 0 // see RegionSearchMax
	}
	here, _ := v.Region(dir)
	there, _ := v.Region(n)
	return here == there
}
