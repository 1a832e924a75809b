package inodes

import (
	"cmp"
	"encoding/binary"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/layout"
	"bfsd/internal/base/tree"
)

// EntryHead is the number of bytes of an entry's value before the name: the inode number.
const EntryHead = 8

// EntryCharge is how many bytes an entry counts for in its directory and the file system: roughly
// its memory.
func EntryCharge(name string) uint64 { return 32 + uint64(len(name)) }

// AppendEntry appends the value of a directory entry.
func AppendEntry(b []byte, ino uint64, name string) []byte {
	return append(binary.BigEndian.AppendUint64(b, ino), name...)
}

// ParseEntry reads the value of a directory entry. The name aliases b.
func ParseEntry(b []byte) (ino uint64, name []byte, ok bool) {
	if len(b) <= EntryHead || len(b) > EntryHead+fsop.NameMax {
		return 0, nil, false
	}
	return binary.BigEndian.Uint64(b), b[EntryHead:], true
}

// Find looks up name in a directory. If it is missing, slot is a free one for it, or zero if there
// is none.
func (v View) Find(dir uint64, name string) (slot, ino uint64, found bool) {
	first := layout.EntrySlot(&v.State.Seed, name)
	free := first
	v.Scan(layout.EntryKey(dir, first), layout.EntryKey(dir, first+layout.CollisionsMax-1), func(k tree.Key, b []byte) bool {
		if k.Lo == free {
			free++
		}
		n, s, ok := ParseEntry(b)
		if ok && string(s) == name {
			slot, ino, found = k.Lo, n, true
		}
		return !found
	})
	if found {
		return slot, ino, true
	}
	if v.Needed != nil {
		v.needAbsence(dir, name)
	}
	if free == first+layout.CollisionsMax {
		return 0, 0, false
	}
	return free, 0, false
}

// Search checks that a directory may be searched and looks up name in it, including "." and "..".
func (v View) Search(c *fsop.Cred, dir *Inode, name string, n *Inode) fsop.Status {
	if !dir.Permits(c, MayExec) {
		return fsop.EACCES
	}
	var ino uint64
	switch name {
	case ".":
		ino = dir.Ino
	case "..":
		ino = dir.Parent
	default:
		var found bool
		if _, ino, found = v.Find(dir.Ino, name); !found {
			return fsop.ENOENT
		}
	}
	if !v.Inode(ino, n) {
		return fsop.EIO // an entry without its inode, which fsck reports
	}
	return fsop.OK
}

// AddEntry adds an entry at a slot that Find returned, and charges it.
func (t *Table) AddEntry(dir *Inode, slot uint64, name string, ino uint64) {
	t.SetEntry(dir, slot, name, ino)
	t.charge(dir, EntryCharge(name))
	dir.Size = dir.ContentBytes()
}

// RemoveEntry removes the entry that a directory has at a slot, and frees its charge.
func (t *Table) RemoveEntry(dir *Inode, slot uint64, name string) {
	t.deletePair(layout.EntryKey(dir.Ino, slot))
	t.effects.Note(layout.EntryKey(dir.Ino, slot))
	t.discharge(dir, EntryCharge(name))
	dir.Size = dir.ContentBytes()
}

// TouchDir stores a directory whose entries have changed.
func (t *Table) TouchDir(dir *Inode, now fsop.Time) {
	dir.Mtime, dir.Ctime = now, now
	t.Put(dir)
}

// Follow looks up a path from the root, as the superuser. It also returns how many of the names it
// has tried.
func (v View) Follow(path string) (at Inode, tried int, s fsop.Status) {
	if !v.Inode(layout.RootIno, &at) {
		return at, 0, fsop.EIO
	}
	for name, rest := fsop.CutPath(path); name != "" && s == fsop.OK; name, rest = fsop.CutPath(rest) {
		dir := at
		if dir.Type != fsop.TypeDirectory {
			return at, tried, fsop.ENOTDIR
		}
		tried, s = tried+1, v.Search(&fsop.Cred{}, &dir, name, &at)
	}
	return at, tried, s
}

// DirectoryAt returns the inode number of the directory at a path.
func (v View) DirectoryAt(path string) (uint64, fsop.Status) {
	at, _, s := v.Follow(path)
	if s != fsop.OK || at.Type != fsop.TypeDirectory {
		return 0, cmp.Or(s, fsop.ENOTDIR)
	}
	return at.Ino, fsop.OK
}

// SetEntry lets a name that a directory has at a slot lead to another inode.
func (t *Table) SetEntry(dir *Inode, slot uint64, name string, ino uint64) {
	t.putPair(layout.EntryKey(dir.Ino, slot), AppendEntry(t.entryBuffer[:0], ino, name))
	t.effects.Note(layout.EntryKey(dir.Ino, slot))
}

// Entries calls yield for a directory's entries after a cookie, until it returns false. In a
// snapshot it may give up before the end; it then returns the cookie to go on with, and otherwise
// 0.
func (v View) Entries(dir, after uint64, yield func(name []byte, cookie, ino uint64) bool) (stopped uint64) {
	if v.Needed != nil {
		v.Needed.entries(dir)
	}
	lo, hi := layout.EntryRange(dir, after)
	each := func(k tree.Key, b []byte) bool {
		ino, name, ok := ParseEntry(b)
		return !ok || yield(name, k.Lo, ino)
	}
	if v.Past != nil {
		return v.ScanPast(lo, hi, ListKeysMax, each)
	}
	v.Scan(lo, hi, each)
	return 0
}
