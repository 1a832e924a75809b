package export

import (
	"net/netip"
	"slices"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/inodes"
)

// Before an operation is executed, the state determines which export its objects belong to, and
// applies that export's rules. This depends on where the objects are in the tree at that time, so a
// handle that was guessed or obtained elsewhere gives no more access. (exports(5) calls it subtree
// checking. Here renaming a file does not make its handle stale, because an inode records the
// directories that its names are in.)

// Caller is an operation's origin, as far as the policy needs it.
type Caller struct {
	Via     fsop.FrontEnd
	Machine netip.Addr
	OwnHost bool // Machine is an address of the front end's own host
}

// CallerOf returns an operation's origin, and takes the mark of the own host off its machine: locks
// and records know a host by its address alone. The machine is only parsed if there is a policy.
func CallerOf(v inodes.View, via fsop.FrontEnd, o *fsop.Op, level fsop.FeatureLevel) Caller {
	who := Caller{Via: via}
	if level >= fsop.LevelClosed {
		machine, marked := fsop.CutOwnHost(o.Machine)
		if marked {
			o.Machine = machine
		}
		who.OwnHost = marked || machine == "" // the front end's own call
	}
	if v.State.Policy != nil {
		a, _ := netip.ParseAddr(o.Machine) // an invalid address is in no network
		who.Machine = a.Unmap().WithZone("")
	}
	return who
}

// mayEnter reports whether the caller may use an export that directory dir belongs to.
func mayEnter(v inodes.View, who Caller, dir *inodes.Inode) bool {
	region, ok := v.Region(dir)
	if ok {
		_, ok = Find(v.State.Policy, region, who)
	}
	return ok
}

// Of returns the export that an operation's objects belong to, nil if it has none or none exists.
// If one of two is missing, the operation itself reports that, with the attributes of the other.
func Of(v inodes.View, who Caller, args fsop.Args) (*fsop.Export, fsop.Status) {
	var dir uint64
	for _, h := range fsop.ObjectsOf(args) {
		var n inodes.Inode
		if h == nil || v.Load(*h, &n) != fsop.OK {
			continue
		}
		region, ok := v.Region(&n)
		if !ok {
			return nil, fsop.EACCES
		}
		if dir != 0 && region != dir {
			return nil, fsop.EXDEV // as Linux nfsd_rename and nfsd_link between exports
		}
		dir = region
	}
	if dir == 0 {
		return nil, fsop.OK
	}
	export, ok := Find(v.State.Policy, dir, who)
	if !ok {
		return nil, fsop.EACCES
	}
	return export, fsop.OK
}

// admitNames applies the policy to the entries that an operation names. An entry may not belong to
// its directory's export: it may be an exported directory, or a file that had names in several
// exports before the policy was set. Callers that may not see the names learn nothing about them
// here.
func admitNames(v inodes.View, c *fsop.Cred, args fsop.Args) fsop.Status {
	if v.State.Policy.WholeTree() && len(v.Seals()) == 0 {
		return fsop.OK
	}
	switch a := args.(type) {
	case *fsop.Create:
		if a.How == fsop.Unchecked { // it would return the file's size and handle
			if v.State.FeatureLevel < fsop.LevelAccess {
				return admitName(v, c, a.Dir, a.Name, nameUse{foreign: fsop.EACCES})
			}
			return admitName(v, c, a.Dir, a.Name, nameUse{foreign: fsop.EEXIST}) // see createExisting
		}
	case *fsop.Rmdir:
		return admitName(v, c, a.Dir, a.Name, nameUse{way: fsop.EACCES})
	case *fsop.Rename:
		if s := admitName(v, c, a.FromDir, a.FromName, nameUse{foreign: fsop.EXDEV, way: fsop.EACCES}); s != fsop.OK {
			return s
		}
		return admitName(v, c, a.ToDir, a.ToName, nameUse{way: fsop.EACCES})
	}
	return fsop.OK
}

// nameUse holds the statuses that refuse an operation on a name.
type nameUse struct {
	way     fsop.Status // for an exported directory or one above it
	foreign fsop.Status // for a file that belongs to another export than the directory with the name
}

// admitName refuses exported directories and those above them, which are busy like mount points
// (Linux nfsd turns EBUSY into EACCES for version 3). It also refuses files of another export.
// Where a file's names are decides its export, so moving one of them could move the file to this
// export.
func admitName(v inodes.View, c *fsop.Cred, h fsop.Handle, name string, use nameUse) fsop.Status {
	var dir, n inodes.Inode
	if fsop.IsDot(name) || v.LoadDir(h, &dir) != fsop.OK || v.Search(c, &dir, name, &n) != fsop.OK {
		return fsop.OK // the operation itself reports this
	}
	if n.Type == fsop.TypeDirectory {
		if v.State.Policy.Ways[n.Ino] {
			return use.way
		}
		return fsop.OK
	}
	if n.Nlink == 1 || use.foreign == fsop.OK {
		return fsop.OK
	}
	here, _ := v.Region(&dir)
	if there, ok := v.Region(&n); !ok || there != here {
		return use.foreign
	}
	return fsop.OK
}

// ServedBy reports whether a front end may use an inode's export for any machine.
func ServedBy(v inodes.View, via fsop.FrontEnd, n *inodes.Inode) bool {
	p := v.State.Policy
	if p == nil {
		return true
	}
	dir, ok := v.Region(n)
	return ok && slices.ContainsFunc(p.Regions[dir], func(i int) bool { return isFor(&p.Exports[i], via) })
}

// readOnly returns why an operation fails that would change a read-only export. From LevelAccess
// on, operations that make a name report first that it exists, as local file systems do. Clients
// that open or make a name without looking it up rely on it: after EEXIST they look it up, and use
// what is there.
func readOnly(v inodes.View, export *fsop.Export, o *fsop.Op) fsop.Status {
	var dir fsop.Handle
	var name string
	switch a := o.Args.(type) {
	case *fsop.Create:
		dir, name = a.Dir, a.Name
	case *fsop.Mkdir:
		dir, name = a.Dir, a.Name
	case *fsop.Symlink:
		dir, name = a.Dir, a.Name
	case *fsop.Mknod:
		dir, name = a.Dir, a.Name
	case *fsop.Link:
		dir, name = a.Dir, a.Name
	}
	cred := squash(export, o.Cred)
	var at, n inodes.Inode
	if v.State.FeatureLevel < fsop.LevelAccess || name == "" || v.LoadDir(dir, &at) != fsop.OK || v.Search(&cred, &at, name, &n) != fsop.OK {
		return fsop.EROFS
	}
	return fsop.EEXIST
}

// Find returns the export of a directory that admits a front end and a machine.
func Find(p *inodes.Policy, dir uint64, who Caller) (*fsop.Export, bool) {
	for _, i := range p.Regions[dir] {
		if e := &p.Exports[i]; isFor(e, who.Via) && (len(e.Machines) == 0 || who.isIn(p.Networks[i])) {
			return e, true
		}
	}
	return nil, false
}

func isFor(e *fsop.Export, via fsop.FrontEnd) bool {
	return len(e.FrontEnds) == 0 || slices.Contains(e.FrontEnds, via)
}

func (who Caller) isIn(networks []netip.Prefix) bool {
	return slices.ContainsFunc(networks, func(n netip.Prefix) bool {
		return n.Contains(who.Machine) || (who.OwnHost && n.Contains(fsop.Loopback))
	})
}

// squash returns the credential that replaces c.
func squash(e *fsop.Export, c fsop.Cred) fsop.Cred {
	switch e.Squash {
	case fsop.SquashAll:
		return fsop.Cred{UID: e.AnonUID, GID: e.AnonGID}
	case fsop.SquashRoot:
		if c.UID == 0 {
			c.UID = e.AnonUID
		}
		if c.GID == 0 {
			c.GID = e.AnonGID
		}
		if slices.Contains(c.GIDs, 0) {
			c.GIDs = slices.Clone(c.GIDs)
			for i, g := range c.GIDs {
				if g == 0 {
					c.GIDs[i] = e.AnonGID
				}
			}
		}
	case fsop.SquashNone:
	}
	return c
}

// Admit applies the rules of the export that Of has found: it squashes the credential, or returns
// why the operation is refused.
func Admit(v inodes.View, export *fsop.Export, o *fsop.Op) fsop.Status {
	if export.ReadOnly && fsop.WritesFiles(o.Args) {
		return readOnly(v, export, o)
	}
	o.Cred = squash(export, o.Cred)
	return admitNames(v, &o.Cred, o.Args)
}
