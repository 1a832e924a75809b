package posix

import (
	"bfsd/fsstate/internal/inodes"
	"bfsd/fsstate/internal/layout"
	"bfsd/internal/fsop"
)

// Lookup answers fsop.Lookup.
func Lookup(v inodes.View, c *fsop.Cred, a *fsop.Lookup) *fsop.LookupResult {
	var dir, n inodes.Inode
	if s := v.LoadDir(a.Dir, &dir); s != fsop.OK {
		return &fsop.LookupResult{Head: fsop.Head{Status: s}, Dir: attrIf(&dir, s == fsop.ENOTDIR)}
	}
	if s := v.Search(c, &dir, a.Name, &n); s == fsop.ENOENT && v.IsSnapshotDir(a.Name) {
		n = *v.SnapshotDir(&dir)
	} else if s != fsop.OK {
		return &fsop.LookupResult{Head: fsop.Head{Status: s}, Dir: dir.Attr()}
	}
	return &fsop.LookupResult{Object: n.Handle(), Attr: n.Attr(), Dir: dir.Attr()}
}

// attrIf returns the attributes of an inode that was loaded, else nil.
func attrIf(n *inodes.Inode, loaded bool) *fsop.Attr {
	if !loaded {
		return nil
	}
	return n.Attr()
}

// Resolve walks a path from the root. There must be no export policy.
func Resolve(v inodes.View, c *fsop.Cred, a *fsop.Resolve) *fsop.LookupResult {
	var at, next inodes.Inode
	if !v.Inode(layout.RootIno, &at) {
		return &fsop.LookupResult{Head: fsop.Head{Status: fsop.EIO}}
	}
	for path := a.Path; ; {
		var name string
		if name, path = fsop.CutPath(path); name == "" {
			return &fsop.LookupResult{Object: at.Handle(), Attr: at.Attr()}
		}
		if at.Type != fsop.TypeDirectory {
			return &fsop.LookupResult{Head: fsop.Head{Status: fsop.ENOTDIR}}
		}
		if err := fsop.CheckName(name); err != nil {
			return &fsop.LookupResult{Head: fsop.Head{Status: err.Status}}
		}
		if s := v.Search(c, &at, name, &next); s != fsop.OK {
			return &fsop.LookupResult{Head: fsop.Head{Status: s}}
		}
		at = next
	}
}
