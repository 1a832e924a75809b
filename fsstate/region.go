package fsstate

import (
	"net/netip"
	"slices"
)

// Before an operation is executed, the state determines which export its objects belong to, and applies that export's rules. This
// depends on where the objects are in the tree at that time, so a handle that was guessed or obtained elsewhere gives no more
// access. (exports(5) calls it subtree checking. Here renaming a file does not make its handle stale, because an inode records
// the directories that its names are in.)

// regionDepthMax bounds the walk from an object up to its exported directory, and so the cost of an operation. Paths are limited
// to PATH_MAX bytes, so deeper objects can only be created by descending step by step.
const regionDepthMax = 2048

// caller is an operation's origin, as far as the policy needs it.
type caller struct {
	via     FrontEnd
	machine netip.Addr
}

// callerOf returns an operation's origin. The machine is only parsed if there is a policy.
func (v view) callerOf(via FrontEnd, o *Op) caller {
	who := caller{via: via}
	if v.super.policy != nil {
		a, _ := netip.ParseAddr(o.Machine) // an invalid address is in no network
		who.machine = a.Unmap().WithZone("")
	}
	return who
}

// region returns the exported directory that an inode belongs to; false if there is none.
func (v view) region(n *inode) (dir uint64, ok bool) {
	if v.super.policy.wholeTree() {
		return rootIno, true
	}
	at := *n
	if at.typ != TypeDirectory {
		if at.parent == 0 && v.super.rules >= rulesAccess {
			return v.firstRegion(n)
		}
		if !v.inode(v.firstParent(n), &at) {
			return 0, false
		}
	}
	dir = v.regionAbove(&at)
	return dir, dir != 0
}

// above is what a query has learned about the way up from an inode: the first steps directories are not exported, and the next is
// region, unless that is 0.
type above struct {
	region uint64
	steps  int
}

// remembering returns a view for a query about many files, which may all be far down the tree: it walks each way up only once.
func (v view) remembering() view {
	v.known = make(map[uint64]above)
	return v
}

// regionAbove returns the exported directory that a directory belongs to, 0 if there is none.
func (v view) regionAbove(dir *inode) (region uint64) {
	var way []uint64
	at, steps := *dir, 0
	for steps < regionDepthMax {
		if k, ok := v.known[at.ino]; ok && (k.region != 0 || steps+k.steps >= regionDepthMax) {
			region, steps = k.region, steps+k.steps
			break
		}
		if v.super.policy.regions[at.ino] != nil {
			region = at.ino
			break
		}
		if v.known != nil {
			way = append(way, at.ino)
		}
		if steps++; at.ino == rootIno || !v.inode(at.parent, &at) {
			steps = regionDepthMax
		}
	}
	if steps >= regionDepthMax {
		region = 0
	}
	for i, ino := range way {
		v.known[ino] = above{region, steps - i}
	}
	return region
}

// mayEnter reports whether the caller may use an export that directory dir belongs to.
func (v view) mayEnter(who caller, dir *inode) bool {
	region, ok := v.region(dir)
	if ok {
		_, ok = v.super.policy.find(region, who.via, who.machine)
	}
	return ok
}

// admit applies the policy to an operation: it squashes the credential, or returns why the operation is refused.
func (v view) admit(who caller, o *Op) Status {
	if v.inPast(o.Args) {
		return v.admitPast(who, o)
	}
	if v.super.policy == nil {
		return OK
	}
	export, s := v.exportOf(who, o.Args)
	if s == EACCES && v.mayFree(who, o) {
		return OK
	}
	if s != OK || export == nil {
		return s
	}
	if export.ReadOnly && o.Args.Kind().operation().effect == changesFiles {
		return v.readOnly(export, o)
	}
	o.Cred = export.squash(o.Cred)
	return v.admitNames(&o.Cred, o.Args)
}

// exportOf returns the export that an operation's objects belong to, nil if it has none or none exists. If one of two is missing,
// the operation itself reports that, with the attributes of the other.
func (v view) exportOf(who caller, args Args) (*Export, Status) {
	var dir uint64
	for _, h := range objectsOf(args) {
		var n inode
		if h == nil || v.load(*h, &n) != OK {
			continue
		}
		region, ok := v.region(&n)
		if !ok {
			return nil, EACCES
		}
		if dir != 0 && region != dir {
			return nil, EXDEV // as Linux nfsd_rename and nfsd_link between exports
		}
		dir = region
	}
	if dir == 0 {
		return nil, OK
	}
	export, ok := v.super.policy.find(dir, who.via, who.machine)
	if !ok {
		return nil, EACCES
	}
	return export, OK
}

// wholeTree reports whether the root is the only exported directory, so that everything belongs to it.
func (p *policy) wholeTree() bool { return len(p.regions) == 1 && p.regions[rootIno] != nil }

// admitNames applies the policy to the entries that an operation names. An entry may not belong to its directory's export: it may
// be an exported directory, or a file that had names in several exports before the policy was set. Callers that may not see the
// names learn nothing about them here.
func (v view) admitNames(c *Cred, args Args) Status {
	if v.super.policy.wholeTree() {
		return OK
	}
	switch a := args.(type) {
	case *Create:
		if a.How == Unchecked { // it would return the file's size and handle
			if v.super.rules < rulesAccess {
				return v.admitName(c, a.Dir, a.Name, nameUse{foreign: EACCES})
			}
			return v.admitName(c, a.Dir, a.Name, nameUse{foreign: EEXIST}) // see createExisting
		}
	case *Rmdir:
		return v.admitName(c, a.Dir, a.Name, nameUse{way: EACCES})
	case *Rename:
		if s := v.admitName(c, a.FromDir, a.FromName, nameUse{foreign: EXDEV, way: EACCES}); s != OK {
			return s
		}
		return v.admitName(c, a.ToDir, a.ToName, nameUse{way: EACCES})
	}
	return OK
}

// nameUse holds the statuses that refuse an operation on a name.
type nameUse struct {
	way     Status // for an exported directory or one above it
	foreign Status // for a file that belongs to another export than the directory with the name
}

// admitName refuses exported directories and those above them, which are busy like mount points (Linux nfsd turns EBUSY into
// EACCES for version 3). It also refuses files of another export. Where a file's names are decides its export, so moving one of
// them could move the file to this export.
func (v view) admitName(c *Cred, h Handle, name string, use nameUse) Status {
	var dir, n inode
	if isDot(name) || v.loadDir(h, &dir) != OK || v.search(c, &dir, name, &n) != OK {
		return OK // the operation itself reports this
	}
	if n.typ == TypeDirectory {
		if v.super.policy.ways[n.ino] {
			return use.way
		}
		return OK
	}
	if n.nlink == 1 || use.foreign == OK {
		return OK
	}
	here, _ := v.region(&dir)
	if there, ok := v.region(&n); !ok || there != here {
		return use.foreign
	}
	return OK
}

// servedBy reports whether a front end may use an inode's export for any machine.
func (v view) servedBy(via FrontEnd, n *inode) bool {
	p := v.super.policy
	if p == nil {
		return true
	}
	dir, ok := v.region(n)
	return ok && slices.ContainsFunc(p.regions[dir], func(i int) bool { return p.Exports[i].isFor(via) })
}

// waysTo returns the exported directories and those above them. They cannot be renamed or removed while the policy is in force,
// so the result does not depend on when it is computed.
func (v view) waysTo(exports []Export) map[uint64]bool {
	ways := make(map[uint64]bool)
	for i := range exports {
		var at inode
		for ino := exports[i].Dir; !ways[ino]; ino = at.parent {
			ways[ino] = true
			if !v.inode(ino, &at) {
				break
			}
		}
	}
	return ways
}

// withdraw removes from a result what leads out of the operation's export, unless the caller may use that too.
func (v view) withdraw(who caller, args Args, r Result) Result {
	if v.super.policy == nil || r.Code() != OK || v.inPast(args) { // queryPast has done it
		return r
	}
	switch a := args.(type) {
	case *Lookup:
		return v.withdrawLookup(who, a, r.(*LookupResult))
	case *ReadDir:
		v.withdrawEntries(who, a, r.(*ReadDirResult))
	case *Access:
		return v.withdrawAccess(who, a, r.(*AccessResult))
	}
	return r
}

// withdrawLookup hides a directory of another export that the caller may not use. In that case ".." of an exported directory is
// the directory itself, as in a root directory.
func (v view) withdrawLookup(who caller, a *Lookup, r *LookupResult) *LookupResult {
	if a.Name != ".." && v.super.policy.regions[r.Object.Ino] == nil {
		return r
	}
	var found inode
	if v.load(r.Object, &found) != OK || v.mayEnter(who, &found) {
		return r
	}
	if a.Name == ".." {
		return &LookupResult{Object: a.Dir, Attr: r.Dir, Dir: r.Dir}
	}
	return &LookupResult{Head: Head{EACCES}, Dir: r.Dir}
}

// withdrawEntries is withdrawLookup for a listing, but the names remain.
func (v view) withdrawEntries(who caller, a *ReadDir, r *ReadDirResult) {
	for i := range r.Entries {
		e := &r.Entries[i]
		if e.Name == "." || e.Name != ".." && v.super.policy.regions[e.Ino] == nil {
			continue
		}
		var n inode
		if !v.inode(e.Ino, &n) || v.mayEnter(who, &n) {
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

// withdrawAccess clears the rights to change what is in a read-only export. From rulesAccess on it leaves them to FIFOs, sockets and
// devices, because writing to these changes nothing here (Linux sb_permission).
func (v view) withdrawAccess(who caller, a *Access, r *AccessResult) *AccessResult {
	if v.super.rules >= rulesAccess && r.Attr.Type.special() {
		return r
	}
	if export, s := v.exportOf(who, a); s == OK && export != nil && export.ReadOnly {
		r.Granted &^= AccessModify | AccessExtend | AccessDelete
	}
	return r
}

// resolveExported is resolve under a policy. Paths outside the caller's exports give EACCES, whether they exist or not. The path
// down to an export needs no permission, as on every server that exports a directory below a closed one.
func (v view) resolveExported(who caller, c *Cred, a *Resolve) *LookupResult {
	var at, next inode
	if !v.inode(rootIno, &at) {
		return &LookupResult{Head: Head{EIO}}
	}
	cred, entered := &Cred{}, false
	failed := func(s Status) *LookupResult {
		if !entered {
			s = EACCES
		}
		return &LookupResult{Head: Head{s}}
	}
	for path := a.Path; ; {
		if v.super.policy.regions[at.ino] != nil {
			var export *Export
			if export, entered = v.super.policy.find(at.ino, who.via, who.machine); entered {
				squashed := export.squash(*c)
				cred = &squashed
			} else {
				cred = &Cred{}
			}
		}
		var name string
		if name, path = cutPath(path); name == "" {
			break
		}
		if at.typ != TypeDirectory {
			return failed(ENOTDIR)
		}
		if err := checkName(name); err != nil {
			return failed(err.Status)
		}
		if isDot(name) {
			return failed(EINVAL) // the caller must resolve "." and ".." itself
		}
		if s := v.search(cred, &at, name, &next); s != OK {
			return failed(s)
		}
		at = next
	}
	if !entered {
		return failed(EACCES)
	}
	return &LookupResult{Object: at.handle(), Attr: at.attr()}
}
