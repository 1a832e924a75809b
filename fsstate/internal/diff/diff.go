// Package diff answers the operators' questions about snapshots: what has changed between two
// (diff.go) or at one path (path.go), how much space deleting some would free (weigh.go), and whose
// files take the space (usage.go). It changes nothing. Each answer is a bounded part with a cursor,
// and internal/client/snapshots puts the parts together.
package diff

import (
	"bytes"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/inodes"
	"bfsd/fsstate/internal/layout"
	"bfsd/internal/base/tree"
)

// inspectedMax bounds the inodes and entries that one of these operations looks at, and so its result.
const inspectedMax = 2048

// side returns the view of a snapshot, or for "" that of the live files.
func side(v inodes.View, name string) (inodes.View, bool) {
	l := v.State.Snapshots.Called(name)
	return v.Of(l), l != nil || name == ""
}

// differ is a DiffSnapshots or DiffPath in progress.
type differ struct {
	from, to inodes.View
	r        *fsop.DiffSnapshotsResult
	budget   int
}

func newDiffer(v inodes.View, earlier, later string) (*differ, fsop.Status) {
	from, _ := side(v, earlier)
	to, ok := side(v, later)
	switch {
	case from.Past == nil || !ok:
		return nil, fsop.ENOENT
	case to.Past != nil && to.Past.ID < from.Past.ID:
		return nil, fsop.EINVAL
	}
	d := &differ{from: from, to: to, budget: inspectedMax}
	if v.State.FeatureLevel >= fsop.LevelReach {
		d.budget /= 4
	}
	return d, fsop.OK
}

// Snapshots answers fsop.DiffSnapshots.
func Snapshots(v inodes.View, a *fsop.DiffSnapshots) *fsop.DiffSnapshotsResult {
	d, s := newDiffer(v, a.From, a.To)
	if s == fsop.OK && (a.Cursor.Ino > fsop.InoLast || a.Cursor.Slot > layout.SlotEntryMax) {
		s = fsop.EINVAL
	}
	if s != fsop.OK {
		return &fsop.DiffSnapshotsResult{Head: fsop.Head{Status: s}}
	}
	d.r = &fsop.DiffSnapshotsResult{Cursor: a.Cursor}
	for at := &d.r.Cursor; d.budget > 0 && !d.r.Done; d.budget-- {
		if at.Slot == 0 {
			at.Ino, at.Slot = d.nextInode(at.Ino), layout.SlotPage
			d.r.Done = at.Ino > fsop.InoLast
		} else {
			v.ReadAhead(at.Ino, d.from.Past.ID, true, func() []uint64 { return v.InLayer(d.from.Past.ID, at.Ino) })
			at.Slot = d.compare(at.Ino, at.Slot)
		}
	}
	return d.r
}

// nextInode returns the lowest number above ino of an inode that may have changed, InoMax if there is none.
func (d *differ) nextInode(ino uint64) uint64 {
	v, later := d.from.Present(), d.to.Past
	next := v.NextInode(max(ino, d.from.Past.NextIno-1))
	if later != nil && next >= later.NextIno {
		next = layout.InoMax
	}
	d.budget -= len(v.State.Snapshots.Layers) / inodes.CostOfChange
	changed, _ := d.from.NextChanged(ino, later)
	return min(next, changed)
}

// compare goes on with an inode at a slot. It returns the next one, 0 after the last.
func (d *differ) compare(ino, slot uint64) uint64 {
	var a, b inodes.Inode
	before, after := d.from.Inode(ino, &a), d.to.Inode(ino, &b)
	changed := fsop.ChangedFile{File: fsop.FileRef{Ino: ino, Type: b.Type, Parent: b.Parent}}
	switch {
	case before && a.Type == fsop.TypeDirectory || after && b.Type == fsop.TypeDirectory:
		if slot < layout.SlotEntry && before && after {
			d.compareDirectories(&a, &b)
		}
		return d.compareEntries(ino, max(slot, layout.SlotEntry))
	case !before || !after:
		return 0
	}
	changed.Contents = a.Size != b.Size
	if end := layout.SlotPage + layout.PagesOf(a.Size); !changed.Contents && slot < end {
		if slot, changed.Contents = d.comparePages(ino, slot, end); !changed.Contents && slot < end {
			return slot
		}
	}
	if changed.Contents || !a.SameAttributes(&b) || !d.sameXattrs(&a, &b) {
		d.r.Files = append(d.r.Files, changed)
	}
	return 0
}

// compareDirectories compares a directory with itself, apart from its entries and times.
func (d *differ) compareDirectories(a, b *inodes.Inode) {
	if !a.SameRights(b) || !d.sameXattrs(a, b) {
		d.r.Files = append(d.r.Files, fsop.ChangedFile{File: fsop.FileRef{Ino: b.Ino, Type: b.Type, Parent: b.Parent}})
	}
}

func (d *differ) sameXattrs(a, b *inodes.Inode) bool {
	same, cost := d.from.SameXattrs(a, d.to, b)
	d.budget -= cost * inodes.CostOfChange
	return same
}

// comparePages looks at the pages themselves: a client can set a file's mtime back, and a restore its bytes.
func (d *differ) comparePages(ino, from, end uint64) (next uint64, differs bool) {
	slots, next := d.from.Suspects(ino, d.to.Past, from, end, min(d.budget/(2*inodes.CostOfChange)+1, inodes.StepShort))
	for _, lo := range slots {
		k := tree.Key{Hi: ino, Lo: lo}
		d.budget -= 2 * inodes.CostOfChange
		a, _ := d.from.Get(k)
		b, _ := d.to.Get(k)
		if !bytes.Equal(bytes.TrimRight(a, "\x00"), bytes.TrimRight(b, "\x00")) {
			return lo, true
		}
	}
	return next, false
}

// entriesMax returns how many entries the budget has room for.
func (d *differ) entriesMax() int { return max(0, d.budget)/2 + 1 }

func (d *differ) compareEntries(dir, from uint64) (next uint64) {
	slots, next := d.from.Suspects(dir, d.to.Past, from, layout.SlotEntryMax+1, d.entriesMax())
	d.compareSlots(fsop.Pair{Before: dir, After: dir}, slots, func(fsop.FileRef) bool { return false })
	return next & layout.SlotEntryMax
}

// compareSlots lists the entries of two directories that differ, and of the others those that it is told to.
func (d *differ) compareSlots(dirs fsop.Pair, slots []uint64, lists func(fsop.FileRef) bool) {
	d.from.Each(len(slots), func(i int) { entryAt(d.from, dirs.Before, slots[i]) })
	d.to.Each(len(slots), func(i int) { entryAt(d.to, dirs.After, slots[i]) })
	dir := dirs.After
	for _, lo := range slots {
		d.budget -= 2
		oldName, before := entryAt(d.from, dirs.Before, lo)
		name, after := entryAt(d.to, dirs.After, lo)
		switch {
		case oldName == name && before.Ino == after.Ino && (after.Ino == 0 || !lists(after)):
		case before.Ino == 0:
			d.r.Names = append(d.r.Names, fsop.ChangedName{Dir: dir, Name: name, Before: before, After: after})
		case after.Ino == 0 || oldName == name:
			d.r.Names = append(d.r.Names, fsop.ChangedName{Dir: dir, Name: oldName, Before: before, After: after})
		default: // two names with one hash
			d.r.Names = append(d.r.Names, fsop.ChangedName{Dir: dir, Name: oldName, Before: before, After: fsop.FileRef{}}, fsop.ChangedName{Dir: dir, Name: name, Before: fsop.FileRef{}, After: after})
		}
	}
}

// entryAt returns the entry of a directory at a slot; the zero values if there is none.
func entryAt(v inodes.View, dir, slot uint64) (string, fsop.FileRef) {
	var n inodes.Inode
	b, _ := v.Get(layout.EntryKey(dir, slot))
	if ino, name, ok := inodes.ParseEntry(b); ok && v.Inode(ino, &n) {
		return string(name), fsop.FileRef{Ino: ino, Type: n.Type, Parent: n.Parent}
	}
	return "", fsop.FileRef{}
}

// ListNames answers fsop.ListNames.
func ListNames(v inodes.View, a *fsop.ListNames) *fsop.ListNamesResult {
	var n inodes.Inode
	in, ok := side(v, a.Snapshot)
	if !ok {
		return &fsop.ListNamesResult{Head: fsop.Head{Status: fsop.ENOENT}}
	}
	if !in.Inode(a.Ino, &n) {
		return &fsop.ListNamesResult{Head: fsop.Head{Status: fsop.ESTALE}}
	}
	r := &fsop.ListNamesResult{Parent: n.Parent, Slot: fsop.NoNames}
	if a.Slot == fsop.OwnAttr && v.State.FeatureLevel >= fsop.LevelOwnAttr {
		r.Names = []fsop.DirEntry{{Ino: n.Ino, Attr: &fsop.Attr{Mtime: n.Mtime, Ctime: n.Ctime}}}
	}
	if a.Slot >= fsop.NoNames {
		return r
	}
	add := func(k tree.Key, b []byte) bool {
		e := fsop.DirEntry{Ino: k.Lo &^ layout.SlotEntry}
		if n.Type == fsop.TypeDirectory {
			ino, name, _ := inodes.ParseEntry(b)
			e = fsop.DirEntry{Ino: ino, Name: string(name)}
		}
		if r.Names = append(r.Names, e); len(r.Names) == inspectedMax {
			r.Slot = k.Lo
		}
		return r.Slot == fsop.NoNames
	}
	if lo, hi := layout.EntryRange(n.Ino, a.Slot); in.Past == nil {
		in.Scan(lo, hi, add)
	} else if stopped := in.ScanPast(lo, hi, inodes.ListKeysMax, add); stopped != 0 {
		r.Slot = stopped
	}
	return r
}

// ListMany answers fsop.ListMany.
func ListMany(v inodes.View, a *fsop.ListMany) *fsop.ListManyResult {
	v.Each(len(a.Lists), func(i int) { v.Inode(a.Lists[i].Ino, new(inodes.Inode)) })
	r := new(fsop.ListManyResult)
	for i, names := 0, 0; i < len(a.Lists) && names < inspectedMax/2; i++ {
		r.Lists = append(r.Lists, *ListNames(v, &fsop.ListNames{Ino: a.Lists[i].Ino, Slot: a.Lists[i].Slot}))
		names += len(r.Lists[i].Names)
	}
	return r
}
