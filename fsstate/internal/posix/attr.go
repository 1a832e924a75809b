package posix

import (
	"cmp"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/inodes"
)

// GetAttr answers fsop.GetAttr.
func GetAttr(v inodes.View, a *fsop.GetAttr) *fsop.GetAttrResult {
	var n inodes.Inode
	if s := v.Load(a.Object, &n); s != fsop.OK {
		return &fsop.GetAttrResult{Head: fsop.Head{Status: s}}
	}
	return &fsop.GetAttrResult{Attr: *n.Attr()}
}

// SetAttr executes fsop.SetAttr.
func SetAttr(t *inodes.Table, c *fsop.Cred, a *fsop.SetAttr, now fsop.Time) *fsop.SetAttrResult {
	var n inodes.Inode
	if s := t.View().Load(a.Object, &n); s != fsop.OK {
		return &fsop.SetAttrResult{Head: fsop.Head{Status: s}}
	}
	wcc := n.WccBefore()
	s := checkAndSet(t, c, &n, a, now)
	n.AttrInto(wcc.After)
	return &fsop.SetAttrResult{Head: fsop.Head{Status: s}, Wcc: wcc}
}

// checkAndSet checks everything before it changes anything, so a refused call has no effect. EAGAIN
// is no refusal: see ClearTails.
func checkAndSet(t *inodes.Table, c *fsop.Cred, n *inodes.Inode, a *fsop.SetAttr, now fsop.Time) fsop.Status {
	if s := maySet(n, c, a); s != fsop.OK || a.Set == (fsop.SetAttrs{Umask: a.Set.Umask}) {
		return s
	}
	// An exclusive CREATE leaves the mode to this call. A snapshot may have come between the two.
	completes := n.Exclusive && t.State.FeatureLevel >= fsop.LevelReplace
	if !completes && !t.State.RoomToTruncate(n, a.Set.Size) && !t.RoomToPreserve(n.Ino) {
		return fsop.ENOSPC
	}
	if s := t.MaySetLists(c, n, listsAfter(n, &a.Set)); s != fsop.OK {
		return s
	}
	if t.State.FeatureLevel < fsop.LevelRestore && shrinkStep(t, c, n, a, now) || a.Set.Size != nil && !t.ClearTails(n, *a.Set.Size, t.Step()) {
		return fsop.EAGAIN
	}
	setAttrs(t, c, n, &a.Set, now)
	t.Put(n)
	return fsop.OK
}

// maySet checks a SetAttr: first the guard, whose mismatch always gives NOT_SYNC (RFC 1813 §3.3.2),
// then the mode bits, then ownership.
func maySet(n *inodes.Inode, c *fsop.Cred, a *fsop.SetAttr) fsop.Status {
	set := &a.Set
	if a.Guard != nil && *a.Guard != n.Ctime {
		return fsop.ENOTSYNC
	}
	if set.Size != nil {
		if s := writable(n, c); s != fsop.OK {
			return s
		}
		if *set.Size > fsop.SizeMax {
			return fsop.EFBIG
		}
	}
	if s := mayTouch(n, c, set); s != fsop.OK {
		return s
	}
	if (set.Atime.How == fsop.TimeClient || set.Mtime.How == fsop.TimeClient) && !inodes.Owns(c, n) {
		return fsop.EPERM
	}
	if set.Mode != nil && !inodes.Owns(c, n) {
		return fsop.EPERM
	}
	return cmp.Or(mayGive(n, c, set), maySetLists(n, c, set))
}

// mayTouch checks times to be set to the server's time. Write permission suffices to set both;
// setting only one takes ownership (POSIX utimensat). But a Linux client that opens an empty file
// to truncate it sets the mtime alone, so write permission suffices for that too.
func mayTouch(n *inodes.Inode, c *fsop.Cred, set *fsop.SetAttrs) fsop.Status {
	atime, mtime := set.Atime.How == fsop.TimeServer, set.Mtime.How == fsop.TimeServer
	switch {
	case !atime && !mtime || n.PermitsWrite(c) && mtime:
		return fsop.OK
	case atime && mtime:
		return fsop.EACCES
	case !inodes.Owns(c, n):
		return fsop.EPERM
	}
	return fsop.OK
}

// mayGive checks a change of owner and group. The superuser may make any; an owner may choose among
// his own groups (POSIX chown with _POSIX_CHOWN_RESTRICTED).
func mayGive(n *inodes.Inode, c *fsop.Cred, set *fsop.SetAttrs) fsop.Status {
	if set.UID != nil && !fsop.IsRoot(c) && (c.UID != n.UID || *set.UID != n.UID) {
		return fsop.EPERM
	}
	if set.GID != nil && !fsop.IsRoot(c) && (c.UID != n.UID || *set.GID != n.GID && !fsop.InGroup(c, *set.GID)) {
		return fsop.EPERM
	}
	return fsop.OK
}

// setAttrs applies changes that have been checked.
func setAttrs(t *inodes.Table, c *fsop.Cred, n *inodes.Inode, set *fsop.SetAttrs, now fsop.Time) {
	if set.Size != nil {
		t.Resize(n, *set.Size)
		modified(n, c, now)
	}
	gid := n.GID
	if set.UID != nil {
		n.UID = *set.UID
	}
	if set.GID != nil {
		n.GID = *set.GID
	}
	if set.Mode != nil {
		setMode(n, c, *set.Mode)
	}
	setModeOfList(n, c, set.ACL)
	t.SetLists(n, listsAfter(n, set))
	if n.Type != fsop.TypeDirectory && (set.UID != nil || set.GID != nil) {
		dropSetID(n, c, gid)
	}
	setTime(&n.Atime, set.Atime, now)
	setTime(&n.Mtime, set.Mtime, now)
	n.Ctime = now
	t.State.Written(n)
}

// setMode sets the permission bits. Only the superuser and members of the file's group may set
// set-group-id (POSIX chmod).
func setMode(n *inodes.Inode, c *fsop.Cred, mode uint32) {
	n.Mode = mode & inodes.ModeMask
	if !fsop.IsRoot(c) && !fsop.InGroup(c, n.GID) {
		n.Mode &^= inodes.ModeSetGID
	}
}

func setTime(t *fsop.Time, set fsop.SetTime, now fsop.Time) {
	switch set.How {
	case fsop.TimeServer:
		*t = now
	case fsop.TimeClient:
		*t = set.Time
	case fsop.TimeKeep:
	}
}

// dropSetID clears the set-id bits, as a write or a change of owner must. Without group execute,
// set-group-id is a marker, not a privilege. It stays, unless the caller is not in gid, the file's
// previous group (Linux setattr_should_drop_sgid).
func dropSetID(n *inodes.Inode, c *fsop.Cred, gid uint32) {
	n.Mode &^= inodes.ModeSetUID
	if n.Mode&0o010 != 0 || !fsop.IsRoot(c) && !fsop.InGroup(c, gid) {
		n.Mode &^= inodes.ModeSetGID
	}
}

// Access answers Access by Permits, without the exceptions for READ and WRITE, because
// clients decide open(2) by it. Changing a directory's entries takes search permission too, but
// access(2) reports each permission by itself, so only the changing call checks that.
func Access(v inodes.View, c *fsop.Cred, a *fsop.Access) *fsop.AccessResult {
	var n inodes.Inode
	if s := v.Load(a.Object, &n); s != fsop.OK {
		return &fsop.AccessResult{Head: fsop.Head{Status: s}}
	}
	return &fsop.AccessResult{Attr: n.Attr(), Granted: Grants(v, &n, c) & a.Mask}
}

// shrinkStep truncates a file part of the way, and returns true, if the whole way is too much for
// one operation: the pages that snapshots share must move to their layer. The operation then fails
// with EAGAIN, and the front end repeats it (Op.Rest).
func shrinkStep(t *inodes.Table, c *fsop.Cred, n *inodes.Inode, a *fsop.SetAttr, now fsop.Time) bool {
	if a.Set.Size == nil {
		return false
	}
	size, ctime := t.View().ShrinkTo(n, *a.Set.Size, t.Step()), n.Ctime
	if size == *a.Set.Size {
		return false
	}
	setAttrs(t, c, n, &fsop.SetAttrs{Size: &size}, now)
	if a.Guard != nil {
		n.Ctime = ctime // the next step must pass the guard, too
	}
	t.Put(n)
	return true
}

// Grants returns the bits of Access that a credential has.
func Grants(v inodes.View, n *inodes.Inode, c *fsop.Cred) uint32 {
	read, write, exec := n.Permits(c, inodes.MayRead), n.Permits(c, inodes.MayWrite), n.Permits(c, inodes.MayExec)
	granted := uint32(0)
	grant := func(ok bool, bits uint32) {
		if ok {
			granted |= bits
		}
	}
	grant(read, fsop.AccessRead)
	if n.Type == fsop.TypeDirectory {
		grant(exec, fsop.AccessLookup)
		grant(write, fsop.AccessModify|fsop.AccessExtend|fsop.AccessDelete)
	} else {
		grant(write, fsop.AccessModify|fsop.AccessExtend)
		grant(exec, fsop.AccessExecute)
	}
	if v.State.FeatureLevel >= fsop.LevelXattrs && n.TakesXattrs() {
		grant(true, fsop.AccessXattrList)
		grant(read, fsop.AccessXattrRead)
		grant(n.MayWriteXattrs(c) == fsop.OK, fsop.AccessXattrWrite)
	}
	return granted
}
