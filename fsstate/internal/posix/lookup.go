package posix

import (
	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/inodes"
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
