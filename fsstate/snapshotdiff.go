package fsstate

import (
	"bytes"

	"bfsd/internal/tree"
)

// DiffSnapshots reads a bounded part of what has changed between two snapshots, by inode number. It looks only at the inodes that have a
// version in between, or are new. It is for operators, who find the paths with ListNames.
type DiffSnapshots struct {
	From   string
	To     string // a later one; "": the live files
	Cursor Cursor // the zero value, or the last result's
}

// Cursor is where an operation that reads in parts goes on.
type Cursor struct {
	Ino, Layer, Slot uint64
}

// DiffSnapshotsResult answers DiffSnapshots: ENOENT if a snapshot does not exist, EINVAL if To is older than From.
type DiffSnapshotsResult struct {
	Head
	Names  []ChangedName
	Files  []ChangedFile
	Cursor Cursor
	Done   bool
}

// ChangedName is a name that leads to another inode than before. The zero FileRef stands for none.
type ChangedName struct {
	Dir           uint64
	Name          string
	Before, After FileRef
}

// ChangedFile is an inode that exists on both sides, with other contents or attributes. A directory's entries and times do not count.
type ChangedFile struct {
	File     FileRef
	Contents bool // or else only the owner, group, mode or mtime
}

// FileRef is an inode's number, type and directory.
type FileRef struct {
	Ino    uint64
	Type   FileType
	Parent uint64 // the directory of its only name; 0 if it has several
}

// ListNames reads a bounded part of a directory's entries, or of the directories in which a hard-linked file has names. It is for operators.
type ListNames struct {
	Snapshot string // "": the live files
	Ino      uint64
	Slot     uint64 // 0, or the last result's; NoNames: only Parent is wanted
}

// NoNames is the ListNames.Slot after all names.
const NoNames = slotEntryMax

// ListNamesResult answers ListNames: ENOENT if the snapshot does not exist, ESTALE if the inode does not.
type ListNamesResult struct {
	Head
	Parent uint64
	Names  []DirEntry // with Ino; of a directory also with Name
	Slot   uint64     // NoNames: there are no more
}

// Kind implements Args.
func (*DiffSnapshots) Kind() Kind { return KindDiffSnapshots }

// Kind implements Args.
func (*ListNames) Kind() Kind { return KindListNames }

// inspectedMax bounds the inodes and entries that one of these operations looks at, and so its result.
const inspectedMax = 2048

// side returns the view of a snapshot, or for "" that of the live files.
func (v view) side(name string) (view, bool) {
	l := v.super.snapshots.called(name)
	return v.of(l), l != nil || name == ""
}

// differ is a DiffSnapshots in progress.
type differ struct {
	from, to view
	r        *DiffSnapshotsResult
	budget   int
}

func (v view) diffSnapshots(a *DiffSnapshots) *DiffSnapshotsResult {
	from, _ := v.side(a.From)
	to, ok := v.side(a.To)
	switch {
	case from.past == nil || !ok:
		return &DiffSnapshotsResult{Head: Head{ENOENT}}
	case to.past != nil && to.past.ID < from.past.ID, a.Cursor.Ino > inoLast, a.Cursor.Slot > slotEntryMax:
		return &DiffSnapshotsResult{Head: Head{EINVAL}}
	}
	d := differ{from, to, &DiffSnapshotsResult{Cursor: a.Cursor}, inspectedMax}
	for at := &d.r.Cursor; d.budget > 0 && !d.r.Done; d.budget-- {
		if at.Slot == 0 {
			at.Ino, at.Slot = d.nextInode(at.Ino), slotPage
			d.r.Done = at.Ino > inoLast
		} else {
			at.Slot = d.compare(at.Ino, at.Slot)
		}
	}
	return d.r
}

// nextInode returns the lowest number above ino of an inode that may have changed, inoMax if there is none.
func (d *differ) nextInode(ino uint64) uint64 {
	v, later := d.from.present(), d.to.past
	next := v.nextInode(max(ino, d.from.past.NextIno-1))
	if later != nil && next >= later.NextIno {
		next = inoMax
	}
	layers := v.super.snapshots.layers
	d.budget -= len(layers) / costOfChange
	for i := range layers {
		if id := layers[i].ID; id >= d.from.past.ID && (later == nil || id < later.ID) {
			_, hi := layerKeys(id)
			for _, k := range v.firstKeys(tree.Key{Hi: layerBits(id) + ino + 1}, hi, 1) {
				next = min(next, k.Hi&inoLast)
			}
		}
	}
	return next
}

// compare goes on with an inode at a slot. It returns the next one, 0 after the last.
func (d *differ) compare(ino, slot uint64) uint64 {
	var a, b inode
	before, after := d.from.inode(ino, &a), d.to.inode(ino, &b)
	changed := ChangedFile{File: FileRef{ino, b.typ, b.parent}}
	switch {
	case before && a.typ == TypeDirectory || after && b.typ == TypeDirectory:
		if slot < slotEntry && before && after && !a.sameRights(&b) {
			d.r.Files = append(d.r.Files, changed)
		}
		return d.compareEntries(ino, max(slot, slotEntry))
	case !before || !after:
		return 0
	}
	changed.Contents = a.size != b.size
	if end := slotPage + pagesOf(a.size); !changed.Contents && slot < end {
		if slot, changed.Contents = d.comparePages(ino, slot, end); !changed.Contents && slot < end {
			return slot
		}
	}
	if changed.Contents || !a.sameAttributes(&b) {
		d.r.Files = append(d.r.Files, changed)
	}
	return 0
}

// comparePages looks at the pages themselves: a client can set a file's mtime back, and a restore its bytes.
func (d *differ) comparePages(ino, from, end uint64) (next uint64, differs bool) {
	slots, next := d.from.suspects(ino, d.to.past, from, end, min(d.budget/(2*costOfChange)+1, stepShort))
	for _, lo := range slots {
		k := tree.Key{Hi: ino, Lo: lo}
		d.budget -= 2 * costOfChange
		a, _ := d.from.Get(k)
		b, _ := d.to.Get(k)
		if !bytes.Equal(bytes.TrimRight(a, "\x00"), bytes.TrimRight(b, "\x00")) {
			return lo, true
		}
	}
	return next, false
}

func (d *differ) compareEntries(dir, from uint64) (next uint64) {
	slots, next := d.from.suspects(dir, d.to.past, from, slotEntryMax+1, d.budget/2+1)
	for _, lo := range slots {
		d.budget -= 2
		oldName, before := d.from.entryAt(dir, lo)
		name, after := d.to.entryAt(dir, lo)
		switch {
		case oldName == name && before.Ino == after.Ino:
		case before.Ino == 0:
			d.r.Names = append(d.r.Names, ChangedName{dir, name, before, after})
		case after.Ino == 0 || oldName == name:
			d.r.Names = append(d.r.Names, ChangedName{dir, oldName, before, after})
		default: // two names with one hash
			d.r.Names = append(d.r.Names, ChangedName{dir, oldName, before, FileRef{}}, ChangedName{dir, name, FileRef{}, after})
		}
	}
	return next & slotEntryMax
}

// entryAt returns the entry of a directory at a slot; the zero values if there is none.
func (v view) entryAt(dir, slot uint64) (string, FileRef) {
	var n inode
	b, _ := v.Get(entryKey(dir, slot))
	if ino, name, ok := parseEntry(b); ok && v.inode(ino, &n) {
		return string(name), FileRef{ino, n.typ, n.parent}
	}
	return "", FileRef{}
}

func (v view) listNames(a *ListNames) *ListNamesResult {
	var n inode
	in, ok := v.side(a.Snapshot)
	if !ok {
		return &ListNamesResult{Head: Head{ENOENT}}
	}
	if !in.inode(a.Ino, &n) {
		return &ListNamesResult{Head: Head{ESTALE}}
	}
	r := &ListNamesResult{Parent: n.parent, Slot: NoNames}
	if a.Slot >= NoNames {
		return r
	}
	add := func(k tree.Key, b []byte) bool {
		e := DirEntry{Ino: k.Lo &^ slotEntry}
		if n.typ == TypeDirectory {
			ino, name, _ := parseEntry(b)
			e = DirEntry{Ino: ino, Name: string(name)}
		}
		if r.Names = append(r.Names, e); len(r.Names) == inspectedMax {
			r.Slot = k.Lo
		}
		return r.Slot == NoNames
	}
	if lo, hi := entryRange(n.ino, a.Slot); in.past == nil {
		in.Scan(lo, hi, add)
	} else if stopped := in.scanPast(lo, hi, listKeysMax, add); stopped != 0 {
		r.Slot = stopped
	}
	return r
}
