package fsstate

import (
	"cmp"
	"errors"
	"strings"
)

// SnapshotDir is the name of the directory with the snapshots of the directory that it is in, unless an operator has chosen another. It is in
// every live directory and in no listing, so programs that walk a tree do not find it. A real entry with the name wins.
const SnapshotDir = ".snapshot"

// CheckSnapshotDir says why that directory cannot have a name.
func CheckSnapshotDir(name string) error {
	if rest, hidden := strings.CutPrefix(name, "."); !hidden || CheckSnapshotName(rest) != nil || silly(name) {
		return errors.New("the name of the snapshots' directory is a dot, then a letter or digit, then up to 63 of these and . - _; NFS clients use .nfs…")
	}
	return nil
}

// snapshotDirBits is what its handle adds to the inode number of the directory that it is in.
const snapshotDirBits = 1 << 62

// dirName returns the name of that directory.
func (s *snapshots) dirName() string {
	if s == nil {
		return SnapshotDir
	}
	return cmp.Or(s.directory, SnapshotDir)
}

// snapshotDirSalt is what its handle adds to the generation, so that clients' handles go stale with a name.
func (v view) snapshotDirSalt() uint64 {
	if name := v.super.snapshots.dirName(); name != SnapshotDir {
		return entrySlot(&v.super.seed, name)
	}
	return 0
}

// hasSnapshotDirs reports whether these directories exist. From rulesRestore on they always do: a client remembers that a name was missing
// until its directory changes.
func (v view) hasSnapshotDirs() bool {
	s := v.super.snapshots
	return v.super.rules >= rulesRestore || s != nil && (s.Schedule.Every > 0 || s.newest() != nil)
}

// isSnapshotDir reports whether a name that a directory does not have stands for its snapshots.
func (v view) isSnapshotDir(name string) bool {
	return name == v.super.snapshots.dirName() && v.past == nil && v.hasSnapshotDirs()
}

// reserves reports whether a user may not make an entry with a name in a directory. Only its owner may hide its snapshots: others could forge
// them for all who share the directory.
func (v view) reserves(c *Cred, dir *inode, name string) bool {
	return v.isSnapshotDir(name) && (v.super.rules < rulesRestore || !c.owns(dir))
}

// snapshotDir returns the directory .snapshot of a live one. Users may list and search it if they may do so with that one.
func (v view) snapshotDir(dir *inode) *inode {
	s := cmp.Or(v.super.snapshots, new(snapshots))
	n := &inode{
		ino: snapshotDirBits | dir.ino, gen: dir.gen ^ v.snapshotDirSalt(), parent: dir.ino, typ: TypeDirectory, mode: dir.mode & 0o555,
		uid: dir.uid, gid: dir.gid, nlink: 2 + uint32(len(s.layers)), atime: s.Changed, mtime: s.Changed, ctime: max(s.Changed, dir.ctime),
	}
	if v.super.rules >= rulesRestore { // a nanosecond for each snapshot that came or went, in case dir's ctime is from a wrong clock
		n.ctime += Time(2*s.LastID) - Time(s.count(func(*layer) bool { return true }))
	}
	return n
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
	if p != nil {
		if cred, s = in.admitFormer(who, cred, &at); s != OK {
			return nil, regionDepthMax, s
		}
		steps = len(p.Exports)
	}
	if in.wayAbove(&cred, at, &steps) != wayOpen {
		return nil, regionDepthMax, EACCES
	}
	if v.super.rules < rulesRestore {
		return l.attr(at.attr(), 0), steps, OK
	}
	return l.attr(at.attr(), 1), steps, OK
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
