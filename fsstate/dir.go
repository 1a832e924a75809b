package fsstate

import (
	"encoding/binary"

	"bfsd/internal/tree"
)

const entryHead = 8 // bytes of an entry's value before the name: the inode number

// entryCharge is how many bytes an entry counts for in its directory and the file system: roughly its memory.
func entryCharge(name string) uint64 { return 32 + uint64(len(name)) }

func parseEntry(b []byte) (ino uint64, name []byte, ok bool) {
	if len(b) <= entryHead || len(b) > entryHead+NameMax {
		return 0, nil, false
	}
	return binary.BigEndian.Uint64(b), b[entryHead:], true
}

// find looks up name in a directory. If it is missing, slot is a free one for it, or zero if there is none.
func (v view) find(dir uint64, name string) (slot, ino uint64, found bool) {
	first := entrySlot(&v.super.seed, name)
	free := first
	v.Scan(entryKey(dir, first), entryKey(dir, first+collisionsMax-1), func(k tree.Key, b []byte) bool {
		if k.Lo == free {
			free++
		}
		n, s, ok := parseEntry(b)
		if ok && string(s) == name {
			slot, ino, found = k.Lo, n, true
		}
		return !found
	})
	if found {
		return slot, ino, true
	}
	if v.needed != nil {
		v.needed.entries(dir)
	}
	if free == first+collisionsMax {
		return 0, 0, false
	}
	return free, 0, false
}

// search checks that a directory may be searched and looks up name in it, including "." and "..".
func (v view) search(c *Cred, dir *inode, name string, n *inode) Status {
	if !dir.permits(c, mayExec) {
		return EACCES
	}
	var ino uint64
	switch name {
	case ".":
		ino = dir.ino
	case "..":
		ino = dir.parent
	default:
		var found bool
		if _, ino, found = v.find(dir.ino, name); !found {
			return ENOENT
		}
	}
	if !v.inode(ino, n) {
		return EIO // an entry without its inode, which fsck reports
	}
	return OK
}

func (v view) lookup(c *Cred, a *Lookup) *LookupResult {
	var dir, n inode
	if s := v.loadDir(a.Dir, &dir); s != OK {
		return &LookupResult{Head: Head{s}, Dir: dir.attrIf(s == ENOTDIR)}
	}
	if s := v.search(c, &dir, a.Name, &n); s == ENOENT && v.isSnapshotDir(a.Name) {
		n = *v.snapshotDir(&dir)
	} else if s != OK {
		return &LookupResult{Head: Head{s}, Dir: dir.attr()}
	}
	return &LookupResult{Object: n.handle(), Attr: n.attr(), Dir: dir.attr()}
}

// attrIf returns the attributes of an inode that was loaded, else nil.
func (n *inode) attrIf(loaded bool) *Attr {
	if !loaded {
		return nil
	}
	return n.attr()
}

// resolve walks a path from the root. Under a policy resolveExported does.
func (v view) resolve(who caller, c *Cred, a *Resolve) *LookupResult {
	if v.super.policy != nil {
		return v.resolveExported(who, c, a)
	}
	var at, next inode
	if !v.inode(rootIno, &at) {
		return &LookupResult{Head: Head{EIO}}
	}
	for path := a.Path; ; {
		var name string
		if name, path = cutPath(path); name == "" {
			return &LookupResult{Object: at.handle(), Attr: at.attr()}
		}
		if at.typ != TypeDirectory {
			return &LookupResult{Head: Head{ENOTDIR}}
		}
		if err := checkName(name); err != nil {
			return &LookupResult{Head: Head{err.Status}}
		}
		if s := v.search(c, &at, name, &next); s != OK {
			return &LookupResult{Head: Head{s}}
		}
		at = next
	}
}

// cutPath returns the first component of a path, "" if it has none, and the rest.
func cutPath(path string) (name, rest string) {
	for path != "" && path[0] == '/' {
		path = path[1:]
	}
	for i := range len(path) {
		if path[i] == '/' {
			return path[:i], path[i:]
		}
	}
	return path, ""
}

// addEntry adds an entry at a slot that find returned, and charges it.
func (fs *FS) addEntry(dir *inode, slot uint64, name string, ino uint64) {
	var buf [entryHead + NameMax]byte
	fs.putPair(entryKey(dir.ino, slot), append(binary.BigEndian.AppendUint64(buf[:0], ino), name...))
	fs.note(entryKey(dir.ino, slot))
	fs.charge(dir, entryCharge(name))
	dir.size = dir.used
}

func (fs *FS) removeEntry(dir *inode, slot uint64, name string) {
	fs.deletePair(entryKey(dir.ino, slot))
	fs.note(entryKey(dir.ino, slot))
	fs.discharge(dir, entryCharge(name))
	dir.size = dir.used
}

// touchDir stores a directory whose entries have changed.
func (fs *FS) touchDir(dir *inode, now Time) {
	dir.mtime, dir.ctime = now, now
	fs.put(dir)
}

func isDot(name string) bool { return name == "." || name == ".." }
