package fsstate

// openDir reads the directory that an operation will change, and its attributes before the change.
func (fs *FS) openDir(h Handle, dir *inode) (Wcc, Status) {
	s := fs.view().loadDir(h, dir)
	if s == ESTALE {
		return Wcc{}, s
	}
	return dir.wccBefore(), s
}

// place is where a new entry will go.
type place struct {
	dir  inode
	wcc  Wcc
	name string
	slot uint64
}

// open reads the directory and looks up name; ino is 0 if it does not exist.
func (fs *FS) open(c *Cred, h Handle, name string, p *place) (ino uint64, s Status) {
	p.name = name
	if p.wcc, s = fs.openDir(h, &p.dir); s != OK {
		return 0, s
	}
	if isDot(name) {
		return 0, EEXIST
	}
	if !p.dir.permits(c, mayExec) {
		return 0, EACCES
	}
	if p.slot, ino, _ = fs.view().find(p.dir.ino, name); ino == 0 && fs.view().reserves(c, &p.dir, name) {
		return 0, EEXIST
	}
	return ino, OK
}

// openNew is open for a name that must not exist yet, in a writable directory.
func (fs *FS) openNew(c *Cred, h Handle, name string, p *place) Status {
	ino, s := fs.open(c, h, name, p)
	switch {
	case s != OK:
		return s
	case ino != 0:
		return EEXIST
	case !p.dir.permits(c, mayWrite):
		return EACCES
	}
	return OK
}

func (fs *FS) create(c *Cred, a *Create, now Time) *CreateResult {
	var p place
	ino, s := fs.open(c, a.Dir, a.Name, &p)
	switch {
	case s != OK:
		return p.failed(s)
	case ino != 0:
		return fs.createExisting(c, a, ino, &p, now)
	case !p.dir.permits(c, mayWrite):
		return p.failed(EACCES)
	}
	n := inode{typ: TypeRegular, nlink: 1}
	set := a.Set
	if a.How == Exclusive {
		n.exclusive, n.extra, set = true, a.Verf, SetAttrs{}
	}
	if fs.super.rules >= rulesUpgradeTest && set.Mode != nil {
		mode := *set.Mode &^ 0o077
		set.Mode = &mode
	}
	return fs.make(c, &p, &n, &set, nil, now)
}

// createExisting answers a Create whose name exists (RFC 1813 §3.3.8). UNCHECKED changes only the size, if one is given.
//
// From rulesAccess on, UNCHECKED fails for callers whom the mode does not let read and write the file. Linux since version 6.10
// opens a name that it does not know with CREATE alone, and after a success it checks no permission, as if the file were new
// (nfs_atomic_open_v23). After EEXIST it looks the name up and checks as usual. The owner is no exception: the right to use an
// open file whatever its mode (permitsWrite) is no right to open it.
func (fs *FS) createExisting(c *Cred, a *Create, ino uint64, p *place, now Time) *CreateResult {
	var n inode
	if !fs.view().inode(ino, &n) {
		return p.failed(EIO)
	}
	if n.typ != TypeRegular || a.How == Guarded {
		return p.failed(EEXIST)
	}
	if a.How == Exclusive {
		if !n.exclusive || n.extra != a.Verf {
			return p.failed(EEXIST)
		}
		return &CreateResult{Object: n.handle(), Attr: n.attr(), Dir: p.wcc}
	}
	if fs.super.rules >= rulesAccess && !n.permits(c, mayRead|mayWrite) {
		return p.failed(EEXIST)
	}
	if a.Set.Size != nil {
		if s := fs.checkAndSet(c, &n, &SetAttr{Set: SetAttrs{Size: a.Set.Size}}, now); s != OK {
			return p.failed(s)
		}
	}
	return &CreateResult{Object: n.handle(), Attr: n.attr(), Dir: p.wcc}
}

// readOnly returns why an operation fails that would change a read-only export. From rulesAccess on, operations that make a name
// report first that it exists, as local file systems do. Clients that open or make a name without looking it up rely on it: after
// EEXIST they look it up, and use what is there.
func (v view) readOnly(export *Export, o *Op) Status {
	var dir Handle
	var name string
	switch a := o.Args.(type) {
	case *Create:
		dir, name = a.Dir, a.Name
	case *Mkdir:
		dir, name = a.Dir, a.Name
	case *Symlink:
		dir, name = a.Dir, a.Name
	case *Mknod:
		dir, name = a.Dir, a.Name
	case *Link:
		dir, name = a.Dir, a.Name
	}
	cred := export.squash(o.Cred)
	var at, n inode
	if v.super.rules < rulesAccess || name == "" || v.loadDir(dir, &at) != OK || v.search(&cred, &at, name, &n) != OK {
		return EROFS
	}
	return EEXIST
}

func (fs *FS) mkdir(c *Cred, a *Mkdir, now Time) *CreateResult {
	var p place
	if s := fs.openNew(c, a.Dir, a.Name, &p); s != OK {
		return p.failed(s)
	}
	if p.dir.nlink >= fs.super.linksMax() {
		return p.failed(EMLINK)
	}
	n := inode{typ: TypeDirectory, nlink: 2}
	return fs.make(c, &p, &n, &a.Set, nil, now)
}

func (fs *FS) symlink(c *Cred, a *Symlink, now Time) *CreateResult {
	var p place
	if s := fs.openNew(c, a.Dir, a.Name, &p); s != OK {
		return p.failed(s)
	}
	n := inode{typ: TypeSymlink, nlink: 1, size: uint64(len(a.Target))}
	return fs.make(c, &p, &n, &a.Set, []byte(a.Target), now)
}

// mknod makes special files. Only the superuser may make device nodes, except character device 0,0, which is no device: overlay
// file systems mark removed names with it (Linux vfs_mknod, whiteouts).
func (fs *FS) mknod(c *Cred, a *Mknod, now Time) *CreateResult {
	var p place
	s := fs.openNew(c, a.Dir, a.Name, &p)
	n := inode{typ: a.Type, nlink: 1}
	switch a.Type {
	case TypeBlock, TypeChar:
		whiteout := a.Type == TypeChar && a.Major == 0 && a.Minor == 0
		if s == OK && !c.root() && !whiteout {
			s = EPERM
		}
		n.extra = uint64(a.Major)<<32 | uint64(a.Minor)
	case TypeSocket, TypeFIFO:
	default:
		s = EBADTYPE
	}
	if s != OK {
		return p.failed(s)
	}
	return fs.make(c, &p, &n, &a.Set, nil, now)
}

func (p *place) failed(s Status) *CreateResult { return &CreateResult{Head: Head{s}, Dir: p.wcc} }

// make stores a new inode and its directory entry. target is a symbolic link's.
func (fs *FS) make(c *Cred, p *place, n *inode, set *SetAttrs, target []byte, now Time) *CreateResult {
	if s := n.initialize(c, &p.dir, set, now); s != OK {
		return p.failed(s)
	}
	if p.slot == 0 || fs.super.inodes >= fs.super.inodesMax || fs.super.nextIno > inoLast || !fs.super.fits(entryCharge(p.name)+uint64(len(target))) {
		return p.failed(ENOSPC)
	}
	if s := fs.mayMake(c, &p.dir, n, entryCharge(p.name), uint64(len(target))); s != OK {
		return p.failed(s)
	}
	n.ino = fs.super.nextIno
	n.gen = fs.newGeneration(n.ino)
	n.parent = p.dir.ino
	fs.super.nextIno++
	fs.super.inodes++
	if target != nil {
		fs.tree.Put(pageKey(n.ino, 0), target)
		fs.note(pageKey(n.ino, 0))
		fs.charge(n, uint64(len(target)))
	}
	fs.put(n)
	fs.addEntry(&p.dir, p.slot, p.name, n.ino)
	if n.typ == TypeDirectory {
		p.dir.nlink++
	}
	fs.touchDir(&p.dir, now)
	p.wcc.After = p.dir.attr()
	return &CreateResult{Object: n.handle(), Attr: n.attr(), Dir: p.wcc}
}

// initialize sets a new inode's attributes: the owner from the credential, the group too unless a set-group-id directory passes
// on its own, then what the caller asked for. An owner or group that the caller could not set later is ignored, as on Linux nfsd:
// Solaris and macOS choose a new file's group themselves, send it with every call (the directory's group, or 0 for a squashed
// root), and read the actual one from the reply.
func (n *inode) initialize(c *Cred, dir *inode, set *SetAttrs, now Time) Status {
	n.uid, n.gid = c.UID, c.GID
	inherit := dir.mode&modeSetGID != 0
	if inherit {
		n.gid = dir.gid
	}
	if set.Size != nil {
		if n.typ != TypeRegular && *set.Size != 0 {
			return EINVAL
		}
		if *set.Size > sizeMax {
			return EFBIG
		}
		if n.typ == TypeRegular {
			n.size = *set.Size
		}
	}
	if set.GID != nil && n.mayGive(c, &SetAttrs{GID: set.GID}) == OK {
		n.gid = *set.GID
	}
	if set.UID != nil && n.mayGive(c, &SetAttrs{UID: set.UID}) == OK {
		n.uid = *set.UID
	}
	switch {
	case set.Mode != nil:
		// In a group that the caller is not in, set-group-id is dropped only where it is a privilege (Linux mode_strip_sgid).
		n.mode = *set.Mode & modeMask
		if n.mode&0o010 != 0 && !c.root() && !c.inGroup(n.gid) {
			n.mode &^= modeSetGID
		}
	case n.typ == TypeSymlink:
		n.mode = 0o777
	}
	if inherit && n.typ == TypeDirectory {
		n.mode |= modeSetGID
	}
	n.atime, n.mtime, n.ctime = now, now, now
	setTime(&n.atime, set.Atime, now)
	setTime(&n.mtime, set.Mtime, now)
	return OK
}

func (v view) readLink(a *ReadLink) *ReadLinkResult {
	var n inode
	if s := v.load(a.Object, &n); s != OK {
		return &ReadLinkResult{Head: Head{s}}
	}
	if n.typ != TypeSymlink {
		return &ReadLinkResult{Head: Head{EINVAL}, Attr: n.attr()}
	}
	target, _ := v.Get(pageKey(n.ino, 0))
	return &ReadLinkResult{Attr: n.attr(), Target: string(target)}
}
