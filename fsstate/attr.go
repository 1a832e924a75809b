package fsstate

func (v view) getAttr(a *GetAttr) *GetAttrResult {
	var n inode
	if s := v.load(a.Object, &n); s != OK {
		return &GetAttrResult{Head: Head{s}}
	}
	return &GetAttrResult{Attr: *n.attr()}
}

func (v view) statFS(a *StatFS) *StatFSResult {
	var n inode
	if s := v.load(a.Object, &n); s != OK {
		return &StatFSResult{Head: Head{s}}
	}
	r, o := &StatFSResult{Attr: n.attr()}, v.exportOwnership(n.ino)
	r.TotalBytes, r.FreeBytes = withinQuota(v.super.total(), v.super.available(), o.bytes, o.bytesMax)
	r.TotalFiles, r.FreeFiles = withinQuota(v.super.inodesMax, v.super.inodesMax-min(v.super.inodes, v.super.inodesMax), o.files, o.filesMax)
	return r
}

func (fs *FS) setAttr(c *Cred, a *SetAttr, now Time) *SetAttrResult {
	var n inode
	if s := fs.view().load(a.Object, &n); s != OK {
		return &SetAttrResult{Head: Head{s}}
	}
	wcc := n.wccBefore()
	s := fs.checkAndSet(c, &n, a, now)
	wcc.After = n.attr()
	return &SetAttrResult{Head: Head{s}, Wcc: wcc}
}

// checkAndSet checks everything before it changes anything, so a refused call has no effect. EAGAIN is no refusal: see clearTails.
func (fs *FS) checkAndSet(c *Cred, n *inode, a *SetAttr, now Time) Status {
	if s := n.maySet(c, a); s != OK || a.Set == (SetAttrs{}) {
		return s
	}
	if !fs.super.roomToTruncate(n, a.Set.Size) && !fs.roomToPreserve(n.ino) {
		return ENOSPC
	}
	if fs.super.rules < rulesRestore && fs.shrinkStep(c, n, a, now) || a.Set.Size != nil && !fs.clearTails(n, *a.Set.Size, fs.step()) {
		return EAGAIN
	}
	fs.set(c, n, &a.Set, now)
	fs.put(n)
	return OK
}

// maySet checks a SetAttr: first the guard, whose mismatch always gives NOT_SYNC (RFC 1813 §3.3.2), then the mode bits, then
// ownership.
func (n *inode) maySet(c *Cred, a *SetAttr) Status {
	set := &a.Set
	if a.Guard != nil && *a.Guard != n.ctime {
		return ENOTSYNC
	}
	if set.Size != nil {
		switch {
		case n.typ == TypeDirectory:
			return EISDIR
		case n.typ != TypeRegular:
			return EINVAL
		case !n.permitsWrite(c):
			return EACCES
		case *set.Size > sizeMax:
			return EFBIG
		}
	}
	if s := n.mayTouch(c, set); s != OK {
		return s
	}
	if (set.Atime.How == TimeClient || set.Mtime.How == TimeClient) && !c.owns(n) {
		return EPERM
	}
	if set.Mode != nil && !c.owns(n) {
		return EPERM
	}
	return n.mayGive(c, set)
}

// mayTouch checks times to be set to the server's time. Write permission suffices to set both; setting only one takes ownership
// (POSIX utimensat). But a Linux client that opens an empty file to truncate it sets the mtime alone, so write permission
// suffices for that too.
func (n *inode) mayTouch(c *Cred, set *SetAttrs) Status {
	atime, mtime := set.Atime.How == TimeServer, set.Mtime.How == TimeServer
	switch {
	case !atime && !mtime || n.permitsWrite(c) && mtime:
		return OK
	case atime && mtime:
		return EACCES
	case !c.owns(n):
		return EPERM
	}
	return OK
}

// mayGive checks a change of owner and group. The superuser may make any; an owner may choose among his own groups (POSIX chown
// with _POSIX_CHOWN_RESTRICTED).
func (n *inode) mayGive(c *Cred, set *SetAttrs) Status {
	if set.UID != nil && !c.root() && (c.UID != n.uid || *set.UID != n.uid) {
		return EPERM
	}
	if set.GID != nil && !c.root() && (c.UID != n.uid || *set.GID != n.gid && !c.inGroup(*set.GID)) {
		return EPERM
	}
	return OK
}

// set applies changes that have been checked.
func (fs *FS) set(c *Cred, n *inode, set *SetAttrs, now Time) {
	if set.Size != nil {
		fs.resize(n, *set.Size)
		n.mtime = now
		if !c.root() {
			n.dropSetID(c, n.gid)
		}
	}
	gid := n.gid
	if set.UID != nil {
		n.uid = *set.UID
	}
	if set.GID != nil {
		n.gid = *set.GID
	}
	if set.Mode != nil {
		n.setMode(c, *set.Mode)
	}
	if n.typ != TypeDirectory && (set.UID != nil || set.GID != nil) {
		n.dropSetID(c, gid)
	}
	setTime(&n.atime, set.Atime, now)
	setTime(&n.mtime, set.Mtime, now)
	n.ctime = now
	fs.super.written(n)
}

// setMode sets the permission bits. Only the superuser and members of the file's group may set set-group-id (POSIX chmod).
func (n *inode) setMode(c *Cred, mode uint32) {
	n.mode = mode & modeMask
	if !c.root() && !c.inGroup(n.gid) {
		n.mode &^= modeSetGID
	}
}

func setTime(t *Time, set SetTime, now Time) {
	switch set.How {
	case TimeServer:
		*t = now
	case TimeClient:
		*t = set.Time
	case TimeKeep:
	}
}
