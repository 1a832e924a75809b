package posix

import (
	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/inodes"
)

// openDir reads the directory that an operation will change, and its attributes before the change.
func openDir(t *inodes.Table, h fsop.Handle, dir *inodes.Inode) (fsop.Wcc, fsop.Status) {
	s := t.View().LoadDir(h, dir)
	if s == fsop.ESTALE {
		return fsop.Wcc{}, s
	}
	return dir.WccBefore(), s
}

// place is where a new entry will go.
type place struct {
	dir  inodes.Inode
	wcc  fsop.Wcc
	name string
	slot uint64
}

// openPlace reads the directory and looks up name; ino is 0 if it does not exist.
func openPlace(t *inodes.Table, c *fsop.Cred, h fsop.Handle, name string, p *place) (ino uint64, s fsop.Status) {
	p.name = name
	if p.wcc, s = openDir(t, h, &p.dir); s != fsop.OK {
		return 0, s
	}
	if fsop.IsDot(name) {
		return 0, fsop.EEXIST
	}
	if !p.dir.Permits(c, inodes.MayExec) {
		return 0, fsop.EACCES
	}
	if p.slot, ino, _ = t.View().Find(p.dir.Ino, name); ino == 0 && t.View().Reserves(c, &p.dir, name) {
		return 0, fsop.EEXIST
	}
	return ino, fsop.OK
}

// openNew is openPlace for a name that must not exist yet, in a writable directory.
func openNew(t *inodes.Table, c *fsop.Cred, h fsop.Handle, name string, p *place) fsop.Status {
	ino, s := openPlace(t, c, h, name, p)
	switch {
	case s != fsop.OK:
		return s
	case ino != 0:
		return fsop.EEXIST
	case !p.dir.Permits(c, inodes.MayExec|inodes.MayWrite):
		return fsop.EACCES
	}
	return fsop.OK
}

// Create executes fsop.Create.
func Create(t *inodes.Table, c *fsop.Cred, a *fsop.Create, now fsop.Time) *fsop.CreateResult {
	var p place
	ino, s := openPlace(t, c, a.Dir, a.Name, &p)
	switch {
	case s != fsop.OK:
		return p.failed(s)
	case ino != 0:
		return createExisting(t, c, a, ino, &p, now)
	case !p.dir.Permits(c, inodes.MayExec|inodes.MayWrite):
		return p.failed(fsop.EACCES)
	}
	n := inodes.Inode{Type: fsop.TypeRegular, Nlink: 1}
	set := a.Set
	if a.How == fsop.Exclusive {
		n.Exclusive, n.Extra, set = true, a.Verf, fsop.SetAttrs{}
	}
	if t.State.FeatureLevel >= fsop.LevelUpgradeTest && set.Mode != nil {
		mode := *set.Mode &^ 0o077
		set.Mode = &mode
	}
	return makeInode(t, c, &p, &n, &set, nil, now)
}

// createExisting answers a Create whose name exists (RFC 1813 §3.3.8). UNCHECKED changes only the
// size, if one is given.
//
// From LevelAccess on, UNCHECKED fails for callers whom the mode does not let read and write the
// file. Linux since version 6.10 opens a name that it does not know with CREATE alone, and after a
// success it checks no permission, as if the file were new (nfs_atomic_open_v23). After EEXIST it
// looks the name up and checks as usual. The owner is no exception: the right to use an open file
// whatever its mode (PermitsWrite) is no right to open it.
func createExisting(t *inodes.Table, c *fsop.Cred, a *fsop.Create, ino uint64, p *place, now fsop.Time) *fsop.CreateResult {
	var n inodes.Inode
	if !t.View().Inode(ino, &n) {
		return p.failed(fsop.EIO)
	}
	if n.Type != fsop.TypeRegular || a.How == fsop.Guarded {
		return p.failed(fsop.EEXIST)
	}
	if a.How == fsop.Exclusive {
		if !n.Exclusive || n.Extra != a.Verf {
			return p.failed(fsop.EEXIST)
		}
		return &fsop.CreateResult{Object: n.Handle(), Attr: n.Attr(), Dir: p.wcc}
	}
	if t.State.FeatureLevel >= fsop.LevelAccess && !n.Permits(c, inodes.MayRead|inodes.MayWrite) || !mayInheritAgain(&n, c, &p.dir, a.Set.Mode) {
		return p.failed(fsop.EEXIST)
	}
	if a.Set.Size != nil {
		if s := checkAndSet(t, c, &n, &fsop.SetAttr{Set: fsop.SetAttrs{Size: a.Set.Size}}, now); s != fsop.OK {
			return p.failed(s)
		}
	}
	return &fsop.CreateResult{Object: n.Handle(), Attr: n.Attr(), Dir: p.wcc}
}

// Mkdir executes fsop.Mkdir.
func Mkdir(t *inodes.Table, c *fsop.Cred, a *fsop.Mkdir, now fsop.Time) *fsop.CreateResult {
	var p place
	if s := openNew(t, c, a.Dir, a.Name, &p); s != fsop.OK {
		return p.failed(s)
	}
	if p.dir.Nlink >= t.State.LinksMax() {
		return p.failed(fsop.EMLINK)
	}
	n := inodes.Inode{Type: fsop.TypeDirectory, Nlink: 2}
	return makeInode(t, c, &p, &n, &a.Set, nil, now)
}

// Symlink executes fsop.Symlink.
func Symlink(t *inodes.Table, c *fsop.Cred, a *fsop.Symlink, now fsop.Time) *fsop.CreateResult {
	var p place
	if s := openNew(t, c, a.Dir, a.Name, &p); s != fsop.OK {
		return p.failed(s)
	}
	n := inodes.Inode{Type: fsop.TypeSymlink, Nlink: 1, Size: uint64(len(a.Target))}
	return makeInode(t, c, &p, &n, &a.Set, []byte(a.Target), now)
}

// Mknod makes special files. Only the superuser may make device nodes, except character device 0,0,
// which is no device: overlay file systems mark removed names with it (Linux vfs_mknod, whiteouts).
func Mknod(t *inodes.Table, c *fsop.Cred, a *fsop.Mknod, now fsop.Time) *fsop.CreateResult {
	var p place
	s := openNew(t, c, a.Dir, a.Name, &p)
	n := inodes.Inode{Type: a.Type, Nlink: 1}
	switch a.Type {
	case fsop.TypeBlock, fsop.TypeChar:
		whiteout := a.Type == fsop.TypeChar && a.Major == 0 && a.Minor == 0
		if s == fsop.OK && !fsop.IsRoot(c) && !whiteout {
			s = fsop.EPERM
		}
		n.Extra = uint64(a.Major)<<32 | uint64(a.Minor)
	case fsop.TypeSocket, fsop.TypeFIFO:
	default:
		s = fsop.EBADTYPE
	}
	if s != fsop.OK {
		return p.failed(s)
	}
	return makeInode(t, c, &p, &n, &a.Set, nil, now)
}

func (p *place) failed(s fsop.Status) *fsop.CreateResult {
	return &fsop.CreateResult{Head: fsop.Head{Status: s}, Dir: p.wcc}
}

// makeInode stores a new inode and its directory entry. target is a symbolic link's.
func makeInode(t *inodes.Table, c *fsop.Cred, p *place, n *inodes.Inode, set *fsop.SetAttrs, target []byte, now fsop.Time) *fsop.CreateResult {
	if s := initialize(n, c, &p.dir, set, now); s != fsop.OK {
		return p.failed(s)
	}
	size := uint64(len(target)) + n.Lists.Size()
	if p.slot == 0 || t.State.Inodes >= t.State.InodesMax || t.State.NextIno > fsop.InoLast || !t.State.Fits(inodes.EntryCharge(p.name)+size) {
		return p.failed(fsop.ENOSPC)
	}
	if s := mayMake(t, c, &p.dir, n, inodes.EntryCharge(p.name), size); s != fsop.OK {
		return p.failed(s)
	}
	t.Create(&p.dir, p.slot, p.name, n, target)
	t.TouchDir(&p.dir, now)
	p.dir.AttrInto(p.wcc.After)
	return &fsop.CreateResult{Object: n.Handle(), Attr: n.Attr(), Dir: p.wcc}
}

// initialize sets a new inode's attributes: the owner from the credential, the group too unless a
// set-group-id directory passes on its own, then what the caller asked for. An owner or group that
// the caller could not set later is ignored, as on Linux nfsd: Solaris and macOS choose a new
// file's group themselves, send it with every call (the directory's group, or 0 for a squashed
// root), and read the actual one from the reply.
func initialize(n *inodes.Inode, c *fsop.Cred, dir *inodes.Inode, set *fsop.SetAttrs, now fsop.Time) fsop.Status {
	n.UID, n.GID = c.UID, c.GID
	inherit := dir.Mode&inodes.ModeSetGID != 0
	if inherit {
		n.GID = dir.GID
	}
	if set.Size != nil {
		if n.Type != fsop.TypeRegular && *set.Size != 0 {
			return fsop.EINVAL
		}
		if *set.Size > fsop.SizeMax {
			return fsop.EFBIG
		}
		if n.Type == fsop.TypeRegular {
			n.Size = *set.Size
		}
	}
	if set.GID != nil && mayGive(n, c, &fsop.SetAttrs{GID: set.GID}) == fsop.OK {
		n.GID = *set.GID
	}
	if set.UID != nil && mayGive(n, c, &fsop.SetAttrs{UID: set.UID}) == fsop.OK {
		n.UID = *set.UID
	}
	switch {
	case set.Mode != nil:
		// In a group that the caller is not in, set-group-id is dropped only where it is a
		// privilege (Linux mode_strip_sgid).
		n.Mode = *set.Mode & inodes.ModeMask
		if n.Mode&0o010 != 0 && !fsop.IsRoot(c) && !fsop.InGroup(c, n.GID) {
			n.Mode &^= inodes.ModeSetGID
		}
	case n.Type == fsop.TypeSymlink:
		n.Mode = 0o777
	}
	if inherit && n.Type == fsop.TypeDirectory {
		n.Mode |= inodes.ModeSetGID
	}
	n.Atime, n.Mtime, n.Ctime = now, now, now
	setTime(&n.Atime, set.Atime, now)
	setTime(&n.Mtime, set.Mtime, now)
	return inheritLists(n, c, dir, set)
}

// ReadLink answers fsop.ReadLink.
func ReadLink(v inodes.View, a *fsop.ReadLink) *fsop.ReadLinkResult {
	var n inodes.Inode
	if s := v.Load(a.Object, &n); s != fsop.OK {
		return &fsop.ReadLinkResult{Head: fsop.Head{Status: s}}
	}
	if n.Type != fsop.TypeSymlink {
		return &fsop.ReadLinkResult{Head: fsop.Head{Status: fsop.EINVAL}, Attr: n.Attr()}
	}
	return &fsop.ReadLinkResult{Attr: n.Attr(), Target: v.Target(&n)}
}
