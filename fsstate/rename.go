package fsstate

import (
	"cmp"
	"encoding/binary"

	"bfsd/internal/tree"
)

// move is a Rename in progress. If both directories are the same, to points at from, so that there is only one copy to change.
type move struct {
	from, other inode
	to          *inode
	src, dst    victim
	replaces    bool
}

func (fs *FS) rename(c *Cred, a *Rename, now Time) *RenameResult {
	var m move
	r := new(RenameResult)
	m.to = &m.from
	if r.From, r.Status = fs.openDir(a.FromDir, &m.from); a.ToDir != a.FromDir {
		m.to = &m.other
		var s Status
		if r.To, s = fs.openDir(a.ToDir, &m.other); r.Status == OK {
			r.Status = s
		}
	} else {
		r.To = r.From
	}
	if r.Status != OK {
		return r
	}
	if r.Status = fs.mayRename(c, a, &m); r.Status != OK {
		return r
	}
	if m.replaces && m.src.n.ino == m.dst.n.ino {
		return r // POSIX rename: two names of one file; "shall return successfully and perform no other action"
	}
	fs.move(&m, now)
	r.From.After, r.To.After = m.from.attr(), m.to.attr()
	return r
}

// mayRename looks both names up and applies the rules in the order of Linux nfsd_rename and vfs_rename.
func (fs *FS) mayRename(c *Cred, a *Rename, m *move) Status {
	if isDot(a.FromName) || isDot(a.ToName) {
		return EINVAL // RFC 1813 §3.3.14
	}
	if !m.to.permits(c, mayExec|mayWrite) {
		return EACCES
	}
	if s := fs.openVictim(c, &m.from, a.FromName, &m.src); s != OK {
		return s
	}
	switch s := fs.openVictim(c, m.to, a.ToName, &m.dst); s {
	case OK:
		m.replaces = true
	case ENOENT:
		if fs.view().reserves(c, m.to, a.ToName) {
			return EEXIST
		}
	default:
		return s
	}
	isDir := m.src.n.typ == TypeDirectory
	if isDir && m.to != &m.from {
		if s := fs.outside(m.src.n.ino, m.to, EINVAL); s != OK {
			return s
		}
	}
	if m.replaces && m.dst.n.typ == TypeDirectory && m.to != &m.from {
		if s := fs.outside(m.dst.n.ino, &m.from, ENOTEMPTY); s != OK { // the source is in it
			return s
		}
	}
	if m.replaces && m.src.n.ino == m.dst.n.ino {
		return OK
	}
	if !m.src.n.mayRemove(c, &m.from) {
		return EPERM
	}
	if m.replaces {
		if s := m.mayReplace(c, isDir); s != OK {
			return s
		}
	}
	if isDir && m.to != &m.from {
		if !m.src.n.permits(c, mayWrite) { // its ".." changes
			return EACCES
		}
		if !m.replaces && m.to.nlink >= fs.super.linksMax() {
			return EMLINK
		}
	}
	switch from, to := silly(a.FromName), silly(a.ToName); {
	case to && !from: // it removes an open file, which must work on a full file system
	case !fs.roomToPreserve(m.src.n.ino, m.from.ino, m.to.ino),
		from && !to && fs.super.held > 0 && fs.super.available() == 0: // or that could be repeated after each snapshot
		return ENOSPC
	}
	if m.replaces {
		if isDir && m.dst.n.size != 0 {
			return ENOTEMPTY // the file system checks this after everything that vfs_rename checks
		}
		return OK
	}
	less, more := entryCharge(a.FromName), entryCharge(a.ToName)
	if m.dst.slot == 0 || more > less && !fs.super.roomToRename(more-less, a.ToName) {
		return ENOSPC
	}
	if m.to == &m.from && len(a.ToName) <= sillyMax && silly(a.ToName) {
		return OK
	}
	grows := more - min(more, less)
	if m.to.uid == m.from.uid {
		more = grows
	} else if s := fs.mayName(c, m.to, &m.src.n, 0); s != OK {
		return s
	}
	return cmp.Or(fs.mayGrow(m.to.ino, grows, 0), fs.mayOwn(c, m.to.uid, more, 0))
}

func (m *move) mayReplace(c *Cred, isDir bool) Status {
	dst := &m.dst.n
	switch {
	case !dst.mayRemove(c, m.to):
		return EPERM
	case isDir && dst.typ != TypeDirectory:
		return ENOTDIR
	case !isDir && dst.typ == TypeDirectory:
		return EISDIR
	}
	return OK
}

// renameDepthMax bounds the walk up from a directory, and so what a rename may cost every replica: some 10 ms. Directories that
// are deeper can only be renamed within their parent.
const renameDepthMax = 1 << 16

// outside returns inside if dir is directory ino or lies below it, else OK.
func (fs *FS) outside(ino uint64, dir *inode, inside Status) Status {
	at := *dir
	for range renameDepthMax {
		if at.ino == ino {
			return inside
		}
		if at.ino == rootIno || !fs.view().inode(at.parent, &at) {
			return OK
		}
	}
	return ENAMETOOLONG
}

// move performs a rename that mayRename has permitted.
func (fs *FS) move(m *move, now Time) {
	src := &m.src.n
	isDir := src.typ == TypeDirectory
	if m.replaces {
		var buf [entryHead + NameMax]byte
		value := append(binary.BigEndian.AppendUint64(buf[:0], src.ino), m.dst.name...)
		fs.putPair(entryKey(m.to.ino, m.dst.slot), value)
		fs.note(entryKey(m.to.ino, m.dst.slot))
		if isDir {
			fs.erase(&m.dst.n)
			m.to.nlink--
		} else {
			fs.unlink(&m.dst.n, m.to.ino, now)
		}
	} else {
		fs.addEntry(m.to, m.dst.slot, m.dst.name, src.ino)
	}
	fs.removeEntry(&m.from, m.src.slot, m.src.name)
	if isDir {
		m.from.nlink--
		m.to.nlink++
	}
	fs.unname(src, m.from.ino)
	fs.name(src, m.to.ino)
	src.ctime = now
	fs.put(src)
	fs.touchDir(&m.from, now)
	if m.to != &m.from {
		fs.touchDir(m.to, now)
	}
}

// link adds a name to a non-directory.
func (fs *FS) link(c *Cred, a *Link, now Time) *LinkResult {
	var n inode
	var p place
	s := fs.view().load(a.Object, &n)
	if s != OK {
		p.wcc, _ = fs.openDir(a.Dir, &p.dir)
		return &LinkResult{Head: Head{s}, Dir: p.wcc}
	}
	if s = fs.openNew(c, a.Dir, a.Name, &p); s == OK || s == EEXIST {
		switch {
		case n.typ == TypeDirectory:
			s = EISDIR
		case s != OK:
		case n.nlink >= LinkMax:
			s = EMLINK
		case p.slot == 0 || !fs.super.fits(entryCharge(a.Name)):
			s = ENOSPC
		default:
			s = cmp.Or(fs.mayGrow(p.dir.ino, entryCharge(a.Name), 0), fs.mayOwn(c, p.dir.uid, entryCharge(a.Name), 0), fs.mayName(c, &p.dir, &n, 1))
		}
	}
	if s != OK {
		return &LinkResult{Head: Head{s}, Attr: n.attr(), Dir: p.wcc}
	}
	n.nlink++
	n.ctime = now
	fs.name(&n, p.dir.ino)
	fs.put(&n)
	fs.addEntry(&p.dir, p.slot, p.name, n.ino)
	fs.touchDir(&p.dir, now)
	p.wcc.After = p.dir.attr()
	return &LinkResult{Attr: n.attr(), Dir: p.wcc}
}

// entryRange returns the range of keys of a directory's entries after cookie.
func entryRange(dir, cookie uint64) (lo, hi tree.Key) {
	return entryKey(dir, max(slotEntry, cookie+1)), entryKey(dir, slotEntryMax)
}
