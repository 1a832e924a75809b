package fsstate

import (
	"bfsd/fsstate/internal/export"
	"bfsd/fsstate/internal/inodes"
	"bfsd/fsstate/internal/layout"
	"bfsd/fsstate/internal/posix"
	"bfsd/internal/core/fsop"
)

// querySnapshotDir answers a read-only operation on the directory .snapshot of a live one, which exists.
func (v reader) querySnapshotDir(who export.Caller, op *Op, in Handle) Result {
	var dir inodes.Inode
	v.Load(in, &dir)
	n := v.SnapshotDir(&dir)
	switch a := op.Args.(type) {
	case *GetAttr:
		return &GetAttrResult{Attr: *n.Attr()}
	case *fsop.GetACL:
		return &fsop.GetACLResult{Attr: n.Attr(), ACLs: n.ACLs()}
	case *Access:
		return &AccessResult{Attr: n.Attr(), Granted: posix.Grants(v.View, n, &op.Cred) & a.Mask & (AccessRead | AccessLookup | AccessXattrRead | AccessXattrList)}
	case *Lookup:
		return v.lookupSnapshot(who, &op.Cred, &dir, a.Name)
	case *ReadDir:
		return v.listSnapshots(who, &op.Cred, &dir, a)
	case *StatFS:
		return v.statSnapshots(n.Attr())
	case *GetXattr:
		return refused(op, ENODATA)
	case *ListXattrs:
		return new(ListXattrsResult)
	case *Read, *Seek, *LockTest:
		return refused(op, EISDIR)
	}
	return refused(op, EINVAL)
}

// formerly returns a directory as a snapshot has it: ENOENT if it does not, EACCES if the caller could not have gone there. The directory may
// have been moved out of a closed one since. steps is how many directories were looked at.
func (v reader) formerly(who export.Caller, c *Cred, l *inodes.Layer, dir *inodes.Inode) (then *Attr, steps int, s Status) {
	var at inodes.Inode
	in, p, cred := v.Of(l), v.State.Policy, *c
	if !in.Inode(dir.Ino, &at) {
		return nil, 1, ENOENT
	}
	if p != nil {
		if cred, s = export.AdmitFormer(in, who, cred, &at); s != OK {
			return nil, inodes.RegionDepthMax, s
		}
		steps = len(p.Exports)
	}
	if export.WayAbove(in, &cred, at, &steps) != export.WayOpen {
		return nil, inodes.RegionDepthMax, EACCES
	}
	if v.State.Rules < fsop.RulesRestore {
		return v.pastAttr(l, at.Attr(), 0), steps, OK
	}
	return v.pastAttr(l, at.Attr(), 1), steps, OK
}

func (v reader) lookupSnapshot(who export.Caller, c *Cred, dir *inodes.Inode, name string) *LookupResult {
	n := v.SnapshotDir(dir)
	r := &LookupResult{Dir: n.Attr()}
	switch l := v.State.Snapshots.Called(name); {
	case !n.Permits(c, inodes.MayExec):
		r.Status = EACCES
	case name == ".":
		r.Attr = n.Attr()
	case name == "..":
		r.Attr = dir.Attr()
	case l != nil:
		r.Attr, _, r.Status = v.formerly(who, c, l, dir)
	default:
		r.Status = ENOENT
	}
	if r.Status == OK {
		r.Object = Handle{Ino: r.Attr.Ino, Gen: r.Attr.Gen}
	}
	return r
}

// listSnapshots lists the snapshots that have a directory. Of those that the caller may not enter it shows the names alone. Far down the tree it
// lists few at a time.
func (v reader) listSnapshots(who export.Caller, c *Cred, dir *inodes.Inode, a *ReadDir) *ReadDirResult {
	n := v.SnapshotDir(dir)
	return posix.List(v.View, c, n, a, func(list *posix.Listing) bool {
		add := func(name string, cookie, ino uint64, attr *Attr) bool {
			if a.Cookie >= cookie {
				return true
			}
			if !list.Add([]byte(name), cookie, ino) {
				return false
			}
			if e := &list.R.Entries[len(list.R.Entries)-1]; a.Plus && attr != nil && n.Permits(c, inodes.MayExec) {
				e.Gen, e.Attr = attr.Gen, attr
			}
			return true
		}
		cost := 0
		return add(".", posix.CookieDot, n.Ino, n.Attr()) && add("..", posix.CookieDotDot, dir.Ino, dir.Attr()) && v.State.Snapshots.Find(func(l *inodes.Layer) bool {
			if a.Cookie >= layout.SlotEntry+l.ID {
				return false
			}
			then, steps, s := v.formerly(who, c, l, dir)
			cost += steps
			return s != ENOENT && (cost > 8*inodes.RegionDepthMax || !add(l.Name, layout.SlotEntry+l.ID, v.State.NumberIn(l, dir.Ino), then))
		}) == nil
	})
}

// statSnapshots answers StatFS in a snapshot, so that df shows as used what all snapshots hold.
func (v reader) statSnapshots(of *Attr) *StatFSResult {
	return &StatFSResult{Attr: of, TotalBytes: v.State.Held + v.State.Available(), FreeBytes: v.State.Available()}
}
