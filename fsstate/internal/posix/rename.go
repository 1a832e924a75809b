package posix

import (
	"cmp"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/inodes"
	"bfsd/fsstate/internal/layout"
)

// move is a Rename in progress. If both directories are the same, to points at from, so that there
// is only one copy to change.
type move struct {
	from, other inodes.Inode
	to          *inodes.Inode
	src, dst    victim
	replaces    bool
	refills     bool // the new name is vacated: this call completes the replacement of an open file
}

// Rename executes fsop.Rename.
func Rename(t *inodes.Table, c *fsop.Cred, a *fsop.Rename, now fsop.Time) *fsop.RenameResult {
	var m move
	r := new(fsop.RenameResult)
	r.From, r.Status = openDir(t, a.FromDir, &m.from)
	m.to, r.To = &m.from, r.From
	if a.ToDir != a.FromDir {
		wcc, s := openDir(t, a.ToDir, &m.other)
		m.to, r.To, r.Status = &m.other, wcc, cmp.Or(r.Status, s)
	}
	if r.Status != fsop.OK {
		return r
	}
	if r.Status = mayRename(t, c, a, &m); r.Status != fsop.OK {
		return r
	}
	if m.replaces && m.src.n.Ino == m.dst.n.Ino {
		return r // POSIX rename: two names of one file; "shall return successfully and perform no other action"
	}
	performMove(t, &m, now)
	r.From.After, r.To.After = m.from.Attr(), m.to.Attr()
	return r
}

// mayRename looks both names up and applies the rules in the order of Linux nfsd_rename and
// vfs_rename.
func mayRename(t *inodes.Table, c *fsop.Cred, a *fsop.Rename, m *move) fsop.Status {
	if fsop.IsDot(a.FromName) || fsop.IsDot(a.ToName) {
		return fsop.EINVAL // RFC 1813 §3.3.14
	}
	if !m.to.Permits(c, inodes.MayExec|inodes.MayWrite) {
		return fsop.EACCES
	}
	if s := openVictim(t, c, &m.from, a.FromName, &m.src); s != fsop.OK {
		return s
	}
	switch s := openVictim(t, c, m.to, a.ToName, &m.dst); s {
	case fsop.OK:
		m.replaces = true
	case fsop.ENOENT:
		if t.View().Reserves(c, m.to, a.ToName) {
			return fsop.EEXIST
		}
		// A file that returns from ".nfs…" replaces nothing, and could do so after each snapshot.
		m.refills = !fsop.Silly(a.FromName) && t.View().IsVacated(m.to.Ino, a.ToName)
	default:
		return s
	}
	isDir := m.src.n.Type == fsop.TypeDirectory
	if isDir && m.to != &m.from {
		if s := outside(t, m.src.n.Ino, m.to, fsop.EINVAL); s != fsop.OK {
			return s
		}
	}
	if m.replaces && m.dst.n.Type == fsop.TypeDirectory && m.to != &m.from {
		if s := outside(t, m.dst.n.Ino, &m.from, fsop.ENOTEMPTY); s != fsop.OK { // the source is in it
			return s
		}
	}
	if m.replaces && m.src.n.Ino == m.dst.n.Ino {
		return fsop.OK
	}
	if !mayRemove(&m.src.n, c, &m.from) {
		return fsop.EPERM
	}
	if m.replaces {
		if s := m.mayReplace(c, isDir); s != fsop.OK {
			return s
		}
	}
	if isDir && m.to != &m.from {
		if !m.src.n.Permits(c, inodes.MayWrite) { // its ".." changes
			return fsop.EACCES
		}
		if !m.replaces && m.to.Nlink >= t.State.LinksMax() {
			return fsop.EMLINK
		}
	}
	if s := m.mayChangeQuotas(t); s != fsop.OK {
		return s
	}
	if !m.roomForVersions(t) {
		return fsop.ENOSPC
	}
	if m.replaces {
		if isDir && m.dst.n.Size != 0 {
			return fsop.ENOTEMPTY // the file system checks this after everything that vfs_rename checks
		}
		return fsop.OK
	}
	return m.mayAddName(t, c)
}

// mayChangeQuotas checks the quotas of directories that the source would enter.
func (m *move) mayChangeQuotas(t *inodes.Table) fsop.Status {
	if m.to == &m.from {
		return fsop.OK
	}
	change := inodes.Move{Source: &m.src.n, From: &m.from, To: m.to, Name: m.dst.name, Refills: m.refills}
	if m.replaces {
		change.Replaced = &m.dst.n
	}
	return t.MayMove(&change)
}

// hides reports whether the rename is how a client removes or replaces an open file.
func (m *move) hides() bool { return fsop.Silly(m.dst.name) && !fsop.Silly(m.src.name) }

// roomForVersions reports whether snapshots may keep what the rename changes.
func (m *move) roomForVersions(t *inodes.Table) bool {
	replaces := m.replaces && t.State.FeatureLevel >= fsop.LevelReplace
	if m.hides() || m.refills || replaces {
		return true // it removes a file, which must work on a full file system
	}
	returns := fsop.Silly(m.src.name) && !fsop.Silly(m.dst.name)
	if returns && t.State.Held > 0 && t.State.Available() == 0 {
		return false // or hiding could be repeated after each snapshot
	}
	return t.RoomToPreserve(m.src.n.Ino, m.from.Ino, m.to.Ino)
}

// mayAddName checks space and quotas for a new name that does not exist.
func (m *move) mayAddName(t *inodes.Table, c *fsop.Cred) fsop.Status {
	less, more := inodes.EntryCharge(m.src.name), inodes.EntryCharge(m.dst.name)
	grows := more - min(more, less)
	fits := grows == 0 || t.State.RoomToRename(grows, m.dst.name) || (m.refills && t.State.FitsReserve(grows))
	if m.dst.slot == 0 || !fits {
		return fsop.ENOSPC
	}
	if m.to == &m.from && len(m.dst.name) <= inodes.SillyMax && fsop.Silly(m.dst.name) {
		return fsop.OK
	}
	// mayName holds for a vacated name, too. The hidden file may stay, so a user could otherwise move
	// any number of names into a shared directory.
	if m.to.UID == m.from.UID {
		more = grows
	} else if s := mayName(t, c, m.to, &m.src.n, 0); s != fsop.OK {
		return s
	}
	if m.refills {
		return fsop.OK
	}
	return cmp.Or(t.MayGrow(m.to, grows, 0), mayEnter(t, c, m.to, more))
}

func (m *move) mayReplace(c *fsop.Cred, isDir bool) fsop.Status {
	dst := &m.dst.n
	switch {
	case !mayRemove(dst, c, m.to):
		return fsop.EPERM
	case isDir && dst.Type != fsop.TypeDirectory:
		return fsop.ENOTDIR
	case !isDir && dst.Type == fsop.TypeDirectory:
		return fsop.EISDIR
	}
	return fsop.OK
}

// RenameDepthMax bounds the walk up from a directory, and so what a rename may cost every replica:
// some 10 ms. Directories that are deeper can only be renamed within their parent.
const RenameDepthMax = 1 << 16

// outside returns inside if dir is directory ino or lies below it, else OK.
func outside(t *inodes.Table, ino uint64, dir *inodes.Inode, inside fsop.Status) fsop.Status {
	at := *dir
	for range RenameDepthMax {
		if at.Ino == ino {
			return inside
		}
		if at.Ino == layout.RootIno || !t.View().Inode(at.Parent, &at) {
			return fsop.OK
		}
	}
	return fsop.ENAMETOOLONG
}

// performMove performs a rename that mayRename has permitted.
func performMove(t *inodes.Table, m *move, now fsop.Time) {
	src := &m.src.n
	isDir := src.Type == fsop.TypeDirectory
	target := inodes.Place{Dir: m.to.Ino, Slot: m.dst.slot}
	source := inodes.Place{Dir: m.from.Ino, Slot: m.src.slot}
	if m.hides() && m.to == &m.from {
		t.NoteHiding(src, source)
	} else {
		t.NoteRename(src, source, target)
	}
	if m.replaces {
		t.NoteReplacement(&m.dst.n, target)
		t.SetEntry(m.to, m.dst.slot, m.dst.name, src.Ino)
		if isDir {
			t.Erase(&m.dst.n)
			m.to.Nlink--
		} else {
			t.Unlink(&m.dst.n, m.to.Ino, now)
		}
	} else {
		t.AddEntry(m.to, m.dst.slot, m.dst.name, src.Ino)
	}
	t.RemoveEntry(&m.from, m.src.slot, m.src.name)
	if m.refills {
		t.ForgetVacated(m.to.Ino, m.dst.name)
	}
	if m.hides() && m.to == &m.from && len(m.dst.name) <= inodes.SillyMax {
		t.NoteVacated(m.from.Ino, m.src.name)
	}
	if isDir {
		m.from.Nlink--
		m.to.Nlink++
	}
	t.RemoveName(src, m.from.Ino)
	t.AddName(src, m.to.Ino)
	src.Ctime = now
	t.Put(src)
	if t.State.Accounts.On && m.to != &m.from && !isDir && src.Nlink == 1 {
		t.Reaccount(src)
	}
	t.TouchDir(&m.from, now)
	if m.to != &m.from {
		t.TouchDir(m.to, now)
	}
}

// Link adds a name to a non-directory.
func Link(t *inodes.Table, c *fsop.Cred, a *fsop.Link, now fsop.Time) *fsop.LinkResult {
	var n inodes.Inode
	var p place
	s := t.View().Load(a.Object, &n)
	if s != fsop.OK {
		p.wcc, _ = openDir(t, a.Dir, &p.dir)
		return &fsop.LinkResult{Head: fsop.Head{Status: s}, Dir: p.wcc}
	}
	if s = openNew(t, c, a.Dir, a.Name, &p); s == fsop.OK || s == fsop.EEXIST {
		switch {
		case n.Type == fsop.TypeDirectory:
			s = fsop.EISDIR
		case s != fsop.OK:
		case n.Removed:
			s = fsop.ENOENT // as Linux vfs_link
		case n.Nlink >= fsop.LinkMax:
			s = fsop.EMLINK
		case p.slot == 0 || !t.State.Fits(inodes.EntryCharge(a.Name)):
			s = fsop.ENOSPC
		default:
			s = mayLink(t, c, &p.dir, &n, inodes.EntryCharge(a.Name))
		}
	}
	if s != fsop.OK {
		return &fsop.LinkResult{Head: fsop.Head{Status: s}, Attr: n.Attr(), Dir: p.wcc}
	}
	n.Nlink++
	n.Ctime = now
	t.AddName(&n, p.dir.Ino)
	t.Put(&n)
	t.AddEntry(&p.dir, p.slot, p.name, n.Ino)
	t.TouchDir(&p.dir, now)
	p.wcc.After = p.dir.Attr()
	return &fsop.LinkResult{Attr: n.Attr(), Dir: p.wcc}
}
