package export

import (
	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/inodes"
)

// MayBeListed reports whether some user of a front end may list and search a directory. Front ends
// choose the user that they claim, so it may then see all names anyway.
func MayBeListed(v inodes.View, via fsop.FrontEnd, dir *inodes.Inode) bool {
	return PermitsSomebody(v, via, dir, inodes.MayRead|inodes.MayExec)
}

// PermitsSomebody reports whether some user of a front end has permissions to an inode.
func PermitsSomebody(v inodes.View, via fsop.FrontEnd, n *inodes.Inode, wanted uint32) bool {
	p := v.State.Policy
	if p == nil {
		return true
	}
	region, _ := v.Region(n)
	for _, i := range p.Regions[region] {
		e := &p.Exports[i]
		if !isFor(e, via) {
			continue
		}
		anon := fsop.Cred{UID: e.AnonUID, GID: e.AnonGID}
		switch {
		case e.Squash == fsop.SquashNone, n.Permits(&anon, wanted):
			return true
		case e.Squash == fsop.SquashRoot && permitsUnprivileged(n, wanted):
			return true
		}
	}
	return false
}

// permitsUnprivileged reports whether somebody without root's user and group has permissions.
func permitsUnprivileged(n *inodes.Inode, wanted uint32) bool {
	permits := func(uid, gid uint32) bool {
		return uid != 0 && gid != 0 && n.Permits(&fsop.Cred{UID: uid, GID: gid}, wanted)
	}
	for e := range n.Lists.Access.All() {
		if e.Tag == fsop.ACLUser && permits(e.ID, fsop.NoID) || e.Tag == fsop.ACLGroup && permits(fsop.NoID, e.ID) {
			return true
		}
	}
	return permits(fsop.NoID, fsop.NoID) || permits(n.UID, fsop.NoID) || permits(fsop.NoID, n.GID)
}

// Withdraw removes from a result what leads out of the operation's export, unless the caller may
// use that too.
func Withdraw(v inodes.View, who Caller, args fsop.Args, r fsop.Result) fsop.Result {
	if v.State.Policy == nil || r.Code() != fsop.OK {
		return r
	}
	switch a := args.(type) {
	case *fsop.Lookup:
		return withdrawLookup(v, who, a, r.(*fsop.LookupResult))
	case *fsop.ReadDir:
		withdrawEntries(v, who, a, r.(*fsop.ReadDirResult))
	case *fsop.Access:
		withdrawAccess(v, who, a, r.(*fsop.AccessResult))
	}
	return r
}

// withdrawLookup hides a directory of another export that the caller may not use. In that case ".."
// of an exported directory is the directory itself, as in a root directory.
func withdrawLookup(v inodes.View, who Caller, a *fsop.Lookup, r *fsop.LookupResult) *fsop.LookupResult {
	if a.Name != ".." && v.State.Policy.Regions[r.Object.Ino] == nil {
		return r
	}
	var found inodes.Inode
	if v.Load(r.Object, &found) != fsop.OK || mayEnter(v, who, &found) {
		return r
	}
	if a.Name == ".." {
		return &fsop.LookupResult{Object: a.Dir, Attr: r.Dir, Dir: r.Dir}
	}
	return &fsop.LookupResult{Head: fsop.Head{Status: fsop.EACCES}, Dir: r.Dir}
}

// withdrawEntries is withdrawLookup for a listing, but the names remain.
func withdrawEntries(v inodes.View, who Caller, a *fsop.ReadDir, r *fsop.ReadDirResult) {
	for i := range r.Entries {
		e := &r.Entries[i]
		if e.Name == "." || e.Name != ".." && v.State.Policy.Regions[e.Ino] == nil {
			continue
		}
		var n inodes.Inode
		if !v.Inode(e.Ino, &n) || mayEnter(v, who, &n) {
			continue
		}
		e.Gen, e.Attr = 0, nil
		if e.Name == ".." {
			if e.Ino = a.Dir.Ino; a.Plus {
				e.Gen, e.Attr = a.Dir.Gen, r.Dir
			}
		}
	}
}

// withdrawAccess clears the rights to change what is in a read-only export. From LevelAccess on it
// leaves them to FIFOs, sockets and devices, because writing to these changes nothing here (Linux
// sb_permission).
func withdrawAccess(v inodes.View, who Caller, a *fsop.Access, r *fsop.AccessResult) {
	if v.State.FeatureLevel >= fsop.LevelAccess && fsop.IsSpecial(r.Attr.Type) {
		return
	}
	if export, s := Of(v, who, a); s == fsop.OK && export != nil && export.ReadOnly {
		r.Granted &^= fsop.AccessModify | fsop.AccessExtend | fsop.AccessDelete | fsop.AccessXattrWrite
	}
}
