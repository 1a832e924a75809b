package fsstate

// visit is a directory that a walk of a restore is in.
type visit struct {
	Live   uint64
	Source uint64 // the directory of the snapshot that it stands for; 0: none
	Slot   uint64 // of the last entry that the walk has dealt with
	Own    bool   // it gets Source's attributes
}

// act does the next thing.
func (j *restoring) act() {
	var dir inode
	switch {
	case j.job.File.Live != 0:
		j.fill()
	case !j.view().inode(j.job.At.Live, &dir) || dir.typ != TypeDirectory: // somebody has removed it
		j.ascend()
	case j.job.Progress.State == RestoreRemoving:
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
	j.tree.Put(visitKey(j.job.Depth), appendValue(nil, &j.job.At))
	j.job.Depth, j.job.At = j.job.Depth+1, to
}

// ascend leaves a directory. After the root, the next walk begins.
func (j *restoring) ascend() {
	r := &j.job
	switch {
	case r.Depth > 0:
		r.Depth, r.At = r.Depth-1, visit{}
		if b, _ := j.tree.Get(visitKey(r.Depth)); decodeAll(b, &r.At) != nil {
			j.endRestore(r, RestoreCancelled)
		}
	case r.Progress.State == RestoreRemoving && r.Source != 0:
		r.Progress.State, r.At = RestorePlacing, visit{Live: rootIno, Source: rootIno, Own: !j.onPath()}
	default:
		j.endRestore(r, RestoreDone)
	}
}

// next returns the entry after the visit's slot in a directory of a view. ino is 0 if that slot has none, and slot is 0 after the last.
func (j *restoring) next(v view, dir uint64) (slot uint64, name string, ino uint64) {
	after := j.job.At.Slot
	if j.onPath() && after == 0 {
		name = j.names[j.job.Depth]
		if slot, ino, found := v.find(dir, name); found {
			return slot, name, ino
		}
		return slotEntryMax, name, 0
	}
	if j.onPath() || after >= slotEntryMax {
		return 0, "", 0
	}
	sources := []uint64{dir}
	if v.past != nil {
		sources = v.sources(dir, v.past.ID)
		j.budget -= len(sources) / costOfChange
	}
	slots, _ := v.slots(sources, max(slotEntry, after+1), slotEntryMax+1, 1)
	if len(slots) == 0 {
		return 0, "", 0
	}
	b, _ := v.Get(entryKey(dir, slots[0]))
	ino, text, _ := parseEntry(b)
	return slots[0], string(text), ino
}

// fixed reports whether the policy needs a directory where it is.
func (j *restoring) fixed(dir uint64) bool { return j.super.policy != nil && j.super.policy.ways[dir] }

// removeNext deals with the next live name of a directory in the first walk.
func (j *restoring) removeNext(dir *inode) {
	at := &j.job.At
	slot, name, ino := j.next(j.view(), dir.ino)
	if slot == 0 || j.elsewhere {
		unwanted := at.Source == 0 && dir.size == 0 && !j.fixed(dir.ino)
		if j.ascend(); unwanted {
			j.removeDirectory(dir)
		}
		return
	}
	at.Slot = slot
	var n, old inode
	if ino >= j.job.Born || !j.view().inode(ino, &n) {
		return
	}
	j.job.Progress.Checked++
	if _, source, found := j.then().find(at.Source, name); !found || !j.then().inode(source, &old) {
		old = inode{}
	}
	switch {
	case n.typ == TypeDirectory && old.typ == TypeDirectory && (old.ino == ino || j.aboveTop() || j.fixed(ino)):
		j.descend(visit{Live: ino, Source: old.ino})
	case n.typ == TypeDirectory:
		j.descend(visit{Live: ino})
	case j.aboveTop():
	case old.ino != ino:
		j.removeEntry(dir, slot, name)
		j.unlink(&n, dir.ino, j.super.wallTime())
		j.removed(dir)
	case old.nlink > 1:
		j.putNumber(linkedKey(ino), ino)
	}
}

// removeDirectory removes the empty directory that the walk has just left, unless somebody has moved it.
func (j *restoring) removeDirectory(n *inode) {
	var dir inode
	b, _ := j.tree.Get(entryKey(j.job.At.Live, j.job.At.Slot))
	if ino, name, _ := parseEntry(b); ino == n.ino && j.view().inode(j.job.At.Live, &dir) && dir.ino == n.parent {
		j.removeEntry(&dir, j.job.At.Slot, string(name))
		j.erase(n)
		dir.nlink--
		j.removed(&dir)
	}
}

func (j *restoring) removed(dir *inode) {
	j.touchDir(dir, j.super.wallTime())
	j.job.Progress.Removed++
	j.budget -= costOfChange
}

// placeNext deals with the next name of the snapshot's directory in the second walk.
func (j *restoring) placeNext(dir *inode) {
	at := &j.job.At
	slot, name, source := j.next(j.then(), at.Source)
	var old, n inode
	if at.Own && (at.Slot == 0 || slot == 0) && j.then().inode(at.Source, &old) { // closed before it is filled, and its times afterwards
		j.setBack(dir, &old, false)
	}
	if slot == 0 {
		j.ascend()
		return
	}
	if j.elsewhere && j.onPath() {
		if source = 0; !j.aboveTop() {
			source = j.job.Source
		}
	}
	known := j.then().inode(source, &old)
	free, ino, taken := j.view().find(dir.ino, name)
	if known && !taken && free != 0 {
		if !j.bringBack(dir, free, name, &old, &n) {
			return
		}
	} else if !taken || !j.view().inode(ino, &n) {
		n = inode{}
	}
	at.Slot = slot
	if known || j.onPath() {
		j.job.Progress.Checked++
		j.enter(&n, &old, !taken)
	}
}

// enter goes on with the live inode that has the name of an old one. ours says that the restore has given it that name.
func (j *restoring) enter(n, old *inode, ours bool) {
	switch {
	case n.typ == TypeDirectory && j.aboveTop():
		j.descend(visit{Live: n.ino, Source: old.ino, Own: ours})
	case n.typ == TypeDirectory && old.typ == TypeDirectory && (ours || n.ino == old.ino || n.uid == old.uid || j.fixed(n.ino)):
		j.descend(visit{Live: n.ino, Source: old.ino, Own: true}) // not another user's, who could have moved it here to lose it
	case n.ino == 0 || j.aboveTop() || !ours && n.ino != old.ino:
		j.job.Progress.Skipped++
	default:
		if old.nlink > 1 {
			if linked, _ := j.view().number(linkedKey(old.ino)); linked == linkedDone|n.ino {
				return
			}
			j.putNumber(linkedKey(old.ino), linkedDone|n.ino)
		}
		if j.job.File = (filling{Live: n.ino, Source: old.ino, Counted: ours}); n.typ == TypeSymlink {
			j.fill() // it is invalid without its target
		}
	}
}

// linkedDone marks a hard-linked file that has been set back by one of its names.
const linkedDone = 1 << 63

// bringBack gives a directory a name for an old inode, and reads the live one into n. It reports whether there was space.
func (j *restoring) bringBack(dir *inode, slot uint64, name string, old, n *inode) bool {
	now, linked := j.super.wallTime(), j.findLinked(dir, old, n)
	wanted := need{Live: entryCharge(name)}
	if !linked {
		wanted.Inodes = 1
	}
	if !linked && old.typ == TypeSymlink {
		if wanted.Live += old.size; j.view().Has(inodeKey(old.ino)) {
			wanted.Used = old.size
		}
	}
	if !j.has(wanted) {
		return false
	}
	if linked {
		n.nlink++
		n.ctime = now
		j.name(n, dir.ino)
		j.put(n)
		j.reaccount(n)
	} else {
		j.makeLike(n, old, dir)
	}
	j.addEntry(dir, slot, name, n.ino)
	j.touchDir(dir, now)
	j.job.Progress.Restored++
	j.budget -= costOfChange
	return true
}

// findLinked reads the live inode that stands for a hard-linked old one into n, and reports whether there is one that may get another name.
// Outside the restored tree that is only the file itself, unchanged and in the same export.
func (j *restoring) findLinked(dir, old, n *inode) bool {
	v := j.view()
	if old.typ == TypeDirectory || old.nlink == 1 {
		return false
	}
	if linked, ok := v.number(linkedKey(old.ino)); ok {
		return v.inode(linked&inoLast, n) && n.typ == old.typ && n.nlink < LinkMax
	}
	if j.elsewhere || !v.inode(old.ino, n) || n.nlink >= LinkMax || !n.sameAttributes(old) || n.size != old.size || n.atime != old.atime {
		return false
	}
	if end := slotPage + pagesOf(n.size); n.size > 0 {
		if changed, next := j.then().suspects(n.ino, nil, slotPage, end, 1); len(changed) > 0 || next != end {
			return false
		}
	}
	if v.super.policy == nil || v.super.policy.wholeTree() {
		return true
	}
	j.budget -= regionDepthMax / costOfChange
	if n.parent == 0 {
		j.budget = 0 // see regionSearchMax
	}
	here, _ := v.region(dir)
	there, _ := v.region(n)
	return here == there
}

// makeLike stores an empty inode for an old one, in a directory. It has the old number if that is free.
func (j *restoring) makeLike(n, old, dir *inode) {
	*n = *old
	n.nlink, n.size, n.used, n.parent, n.ctime = 1, 0, 0, dir.ino, j.super.wallTime()
	j.super.written(n)
	if n.typ == TypeDirectory {
		n.nlink, dir.nlink = 2, dir.nlink+1
	}
	if j.tree.Reader().Has(inodeKey(old.ino)) {
		n.ino = j.super.nextIno
		j.super.nextIno++
	} else if s := j.view().sharing(n.ino); len(s.versions) == 0 { // the snapshots since its removal must not see it
		gone := *old
		gone.nlink, gone.size = 0, 0
		w := j.newVersion(n.ino, s.newest.ID, 0, gone.encode(new([inodeExtraLen]byte)))
		j.putVersion(&w)
	}
	// A file that returns to its place keeps its handle, for programs that have it open under another name. A directory cannot: Linux takes
	// one that it has removed for dead, as long as any process is in it.
	if n.ino != old.ino || n.typ == TypeDirectory || j.elsewhere {
		n.gen = j.newGeneration(n.ino)
	}
	j.super.inodes++
	j.put(n)
}
