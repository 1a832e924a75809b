package fsstate

// SnapshotDir is the name of the directory with the snapshots of the directory that it is in. It is in every live directory and in no listing, so
// programs that walk a tree do not find it. A real entry with the name wins, but no new one can be made.
const SnapshotDir = ".snapshot"

// snapshotDirBits is what its handle adds to the inode number of the directory that it is in.
const snapshotDirBits = 1 << 62

// isSnapshotDir reports whether a name that a directory does not have stands for its snapshots.
func (v view) isSnapshotDir(name string) bool {
	return name == SnapshotDir && v.past == nil && v.super.snapshots.visible()
}

// snapshotDir returns the directory .snapshot of a live one. Users may list and search it if they may do so with that one.
func (v view) snapshotDir(dir *inode) *inode {
	s := v.super.snapshots
	return &inode{
		ino: snapshotDirBits | dir.ino, gen: dir.gen, parent: dir.ino, typ: TypeDirectory, mode: dir.mode & 0o555, uid: dir.uid, gid: dir.gid,
		nlink: 2 + uint32(len(s.layers)), atime: s.Changed, mtime: s.Changed, ctime: max(s.Changed, dir.ctime),
	}
}

// querySnapshotDir answers a read-only operation on the directory .snapshot of a live one, which exists.
func (v view) querySnapshotDir(who caller, op *Op, in Handle) Result {
	var dir inode
	v.load(in, &dir)
	n := v.snapshotDir(&dir)
	switch a := op.Args.(type) {
	case *GetAttr:
		return &GetAttrResult{Attr: *n.attr()}
	case *Access:
		return &AccessResult{Attr: n.attr(), Granted: n.grants(&op.Cred) & a.Mask & (AccessRead | AccessLookup)}
	case *Lookup:
		return v.lookupSnapshot(who, &op.Cred, &dir, a.Name)
	case *ReadDir:
		return v.listSnapshots(who, &op.Cred, &dir, a)
	case *StatFS:
		return v.statSnapshots(n.attr())
	case *Read, *LockTest:
		return refused(op, EISDIR)
	}
	return refused(op, EINVAL)
}

// formerly returns a directory as a snapshot has it: ENOENT if it does not, EACCES if the caller could not have gone there. The directory may
// have been moved out of a closed one since. steps is how many directories were looked at.
func (v view) formerly(who caller, c *Cred, l *layer, dir *inode) (then *Attr, steps int, s Status) {
	var at inode
	in, p, cred := v.of(l), v.super.policy, *c
	if !in.inode(dir.ino, &at) {
		return nil, 1, ENOENT
	}
	then = l.attr(at.attr())
	if p != nil {
		if cred, s = in.admitFormer(who, cred, &at); s != OK {
			return nil, regionDepthMax, s
		}
		steps = len(p.Exports)
	}
	for ; at.ino != rootIno && (p == nil || p.regions[at.ino] == nil); steps++ {
		if steps > regionDepthMax || !in.inode(at.parent, &at) || !at.permits(&cred, mayExec) {
			return nil, regionDepthMax, EACCES
		}
	}
	return then, steps, OK
}

func (v view) lookupSnapshot(who caller, c *Cred, dir *inode, name string) *LookupResult {
	n := v.snapshotDir(dir)
	r := &LookupResult{Dir: n.attr()}
	switch l := v.super.snapshots.called(name); {
	case !n.permits(c, mayExec):
		r.Status = EACCES
	case name == ".":
		r.Attr = n.attr()
	case name == "..":
		r.Attr = dir.attr()
	case l != nil:
		r.Attr, _, r.Status = v.formerly(who, c, l, dir)
	default:
		r.Status = ENOENT
	}
	if r.Status == OK {
		r.Object = Handle{r.Attr.Ino, r.Attr.Gen}
	}
	return r
}

// listSnapshots lists the snapshots that have a directory. Of those that the caller may not enter it shows the names alone. Far down the tree it
// lists few at a time.
func (v view) listSnapshots(who caller, c *Cred, dir *inode, a *ReadDir) *ReadDirResult {
	n := v.snapshotDir(dir)
	return v.list(c, n, a, func(list *listing) bool {
		add := func(name string, cookie, ino uint64, attr *Attr) bool {
			if a.Cookie >= cookie {
				return true
			}
			if !list.add([]byte(name), cookie, ino) {
				return false
			}
			if e := &list.r.Entries[len(list.r.Entries)-1]; a.Plus && attr != nil && n.permits(c, mayExec) {
				e.Gen, e.Attr = attr.Gen, attr
			}
			return true
		}
		cost := 0
		return add(".", cookieDot, n.ino, n.attr()) && add("..", cookieDotDot, dir.ino, dir.attr()) && v.super.snapshots.find(func(l *layer) bool {
			if a.Cookie >= slotEntry+l.ID {
				return false
			}
			then, steps, s := v.formerly(who, c, l, dir)
			cost += steps
			return s != ENOENT && (cost > 8*regionDepthMax || !add(l.Name, slotEntry+l.ID, layerBits(l.ID)|dir.ino, then))
		}) == nil
	})
}

// statSnapshots answers StatFS in a snapshot, so that df shows as used what all snapshots hold.
func (v view) statSnapshots(of *Attr) *StatFSResult {
	return &StatFSResult{Attr: of, TotalBytes: v.super.held + v.super.available(), FreeBytes: v.super.available()}
}
