package restore

import (
	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/inodes"
	"bfsd/fsstate/internal/layout"
	"bfsd/internal/base/tree"
)

// Once the marks are complete (marks.go), a walk takes two passes through a directory that is the
// snapshot's own. The first visits the entries that the layers have, which are those that may have
// changed. The second visits the marked children that the first has not: their names are right, but
// their contents may not be.

const (
	// slotLink is added to a link's number in visit.Slot, so links come after all entries.
	slotLink = layout.SlotEntryMax + 1

	// largeDirectory is the size in bytes from which changed entries share no reads from the disk.
	largeDirectory = 16 * fsop.PageSize
)

// followsChanges reports whether the walk visits only what has changed in its present directory.
func (j *restoring) followsChanges() bool {
	return j.marks != nil && j.marks.Walk > 0 && !j.onPath() && j.job.At.Live == j.job.At.Source
}

// changedSlots returns the next slots, so many at most, at which the directory may have changed.
func (j *restoring) changedSlots(most int) []uint64 {
	at := &j.job.At
	if at.Slot >= layout.SlotEntryMax {
		return nil
	}
	slots, _ := j.then().Suspects(at.Live, nil, max(layout.SlotEntry, at.Slot+1), layout.SlotEntryMax+1, most)
	return slots
}

// nextChange is next for a walk that follows the changes. For a link it returns a slot from
// slotLink on, and no name.
func (j *restoring) nextChange(v inodes.View, dir *inodes.Inode) (slot uint64, name string, ino uint64) {
	j.budget -= len(j.State.Snapshots.Layers) / inodes.CostOfChange
	slots := j.changedSlots(1)
	if len(slots) == 0 {
		slot, ino = j.nextLink()
		return slot, "", ino
	}
	j.readEntriesAhead(slots[0])
	if dir.Size >= largeDirectory {
		j.places.Paged++
	}
	name, ino = entryAt(v, dir.Ino, slots[0])
	if ino == 0 {
		return slots[0], "", 0
	}
	j.meet(v, dir.Ino, ino, func() (next []uint64) {
		for _, slot := range j.changedSlots(inodes.PlacesMax) {
			_, ino := entryAt(v, dir.Ino, slot)
			next = append(next, ino)
		}
		return next
	})
	return slots[0], name, ino
}

func entryAt(v inodes.View, dir, slot uint64) (name string, ino uint64) {
	b, _ := v.Get(layout.EntryKey(dir, slot))
	ino, text, _ := inodes.ParseEntry(b)
	return string(text), ino
}

// readEntriesAhead loads the next changed entries together, if the one at a slot is not in memory.
func (j *restoring) readEntriesAhead(slot uint64) {
	load := func(r tree.Reader, slot uint64) {
		r.Count(layout.EntryKey(j.job.At.Live, slot), layout.EntryKey(j.job.At.Live, slot+layout.CollisionsMax-1))
	}
	v := j.View()
	if v.Waits(func(r tree.Reader) { load(r, slot) }) {
		slots := j.changedSlots(inodes.PlacesMax)
		v.Each(len(slots), func(i int) { load(v.Reader, slots[i]) })
	}
}

// linkAfter returns the number of the link that follows a slot in a directory's list, 0 at the end.
func linkAfter(v inodes.View, dir, slot uint64) uint64 {
	if slot < slotLink {
		m, _ := get[mark](v, markKey(dir))
		return m.First & fsop.InoLast
	}
	l, _ := get[link](v, linkKey(slot))
	if l.Next >= slot&fsop.InoLast {
		return 0
	}
	return l.Next
}

// nextLink returns the next marked child. ino is 0 if this walk need not visit it.
func (j *restoring) nextLink() (slot, ino uint64) {
	v, at := j.View(), &j.job.At
	number := linkAfter(v, at.Live, at.Slot)
	if number == 0 {
		return 0, 0
	}
	l, _ := get[link](v, linkKey(number))
	removing := j.job.Progress.State == fsop.RestoreRemoving
	if l.Plain && removing {
		return slotLink | number, 0
	}
	if m, _ := get[mark](v, markKey(l.Ino)); m.Walk == j.marks.Walk {
		return slotLink | number, 0
	}
	v.ReadAhead(l.Ino, j.layer.ID, !removing, func() []uint64 { return appendMarked(nil, v, at.Live, at.Slot) })
	j.places.Visit(v, l.Ino)
	return slotLink | number, l.Ino
}

// appendMarked appends the inodes that the links after a slot lead to, in the order of a walk,
// until the list fills a step.
func appendMarked(list []uint64, v inodes.View, dir, slot uint64) []uint64 {
	for len(list) < inodes.PlacesMax {
		number := linkAfter(v, dir, slot)
		if number == 0 {
			break
		}
		l, _ := get[link](v, linkKey(number))
		list = appendMarked(append(list, l.Ino), v, l.Ino, 0)
		slot = slotLink | number
	}
	return list
}

// visitMarked deals with the marked child at a link's slot.
func (j *restoring) visitMarked(dir *inodes.Inode, slot, ino uint64) {
	var n, old inodes.Inode
	known := ino != dir.Ino && j.then().Inode(ino, &old)
	here := known && j.View().Inode(ino, &n) && (n.Parent == dir.Ino || (n.Parent == 0 && j.View().NamesIn(ino, dir.Ino) > 0))
	if known && !here && j.placeLeft(dir, slot, &old) {
		return
	}
	j.job.At.Slot = slot
	if !here {
		return
	}
	j.job.Progress.Checked++
	switch {
	case j.job.Progress.State == fsop.RestorePlacing:
		j.enter(&n, &old, false)
	case n.Type == fsop.TypeDirectory:
		j.descend(visit{Live: ino, Source: ino})
	default:
		j.keepLinked(ino)
	}
}

// visitedByName keeps this walk from visiting an inode again by its link. That link could even be
// wrong, because the inode may have another name than in the snapshot.
func (j *restoring) visitedByName(ino uint64) {
	if !j.followsChanges() {
		return
	}
	if m, marked := get[mark](j.View(), markKey(ino)); marked {
		m.Walk = j.marks.Walk
		j.Keys.Put(markKey(ino), fsop.AppendValue(nil, &m))
	}
}
