package posix

import (
	"slices"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/inodes"
)

// GetXattr answers fsop.GetXattr.
func GetXattr(v inodes.View, c *fsop.Cred, a *fsop.GetXattr) *fsop.GetXattrResult {
	var n inodes.Inode
	if s := v.Load(a.Object, &n); s != fsop.OK {
		return &fsop.GetXattrResult{Head: fsop.Head{Status: s}}
	}
	if n.TakesXattrs() && !n.Permits(c, inodes.MayRead) {
		return &fsop.GetXattrResult{Head: fsop.Head{Status: fsop.EACCES}}
	}
	x, found := inodes.FindXattr(v.XattrNames(&n), a.Name)
	if !found {
		return &fsop.GetXattrResult{Head: fsop.Head{Status: fsop.ENODATA}}
	}
	return &fsop.GetXattrResult{Value: v.XattrValue(&n, x)}
}

// ListXattrs answers fsop.ListXattrs. Like listxattr(2) it needs no permission.
func ListXattrs(v inodes.View, a *fsop.ListXattrs) *fsop.ListXattrsResult {
	var n inodes.Inode
	r := new(fsop.ListXattrsResult)
	if r.Status = v.Load(a.Object, &n); r.Status != fsop.OK {
		return r
	}
	for _, x := range v.XattrNames(&n) {
		r.Names = append(r.Names, x.Name)
	}
	slices.Sort(r.Names)
	return r
}

// SetXattr executes fsop.SetXattr.
func SetXattr(t *inodes.Table, c *fsop.Cred, a *fsop.SetXattr, now fsop.Time) *fsop.SetAttrResult {
	return changeXattrs(t, c, a.Object, now, func(n *inodes.Inode, list []inodes.XattrName) fsop.Status {
		old, found := inodes.FindXattr(list, a.Name)
		size := uint64(len(a.Name) + len(a.Value))
		for _, x := range list {
			if x != old {
				size += uint64(len(x.Name)) + x.Size
			}
		}
		switch {
		case found && a.How == fsop.XattrCreate:
			return fsop.EEXIST
		case !found && a.How == fsop.XattrReplace:
			return fsop.ENODATA
		case !found && len(list) == fsop.XattrsMax, size > fsop.XattrBytesMax:
			return fsop.ENOSPC
		}
		x := fsop.Xattr{Name: a.Name, Value: a.Value}
		s := t.MaySetXattr(c, n, old, x)
		if s == fsop.OK {
			t.SetXattr(n, old, x)
		}
		return s
	})
}

// RemoveXattr executes fsop.RemoveXattr.
func RemoveXattr(t *inodes.Table, c *fsop.Cred, a *fsop.RemoveXattr, now fsop.Time) *fsop.SetAttrResult {
	return changeXattrs(t, c, a.Object, now, func(n *inodes.Inode, list []inodes.XattrName) fsop.Status {
		x, found := inodes.FindXattr(list, a.Name)
		switch {
		case !found:
			return fsop.ENODATA
		case !t.RoomToFree(n):
			return fsop.ENOSPC
		}
		t.RemoveXattr(n, x)
		return fsop.OK
	})
}

// changeXattrs checks the permission for a change, and stores the inode if it succeeds.
func changeXattrs(t *inodes.Table, c *fsop.Cred, h fsop.Handle, now fsop.Time, change func(*inodes.Inode, []inodes.XattrName) fsop.Status) *fsop.SetAttrResult {
	var n inodes.Inode
	r := new(fsop.SetAttrResult)
	if r.Status = t.View().Load(h, &n); r.Status != fsop.OK {
		return r
	}
	if r.Wcc, r.Status = n.WccBefore(), n.MayWriteXattrs(c); r.Status != fsop.OK {
		return r
	}
	if r.Status = change(&n, t.View().XattrNames(&n)); r.Status != fsop.OK {
		return r
	}
	n.Ctime = now
	t.State.Written(&n)
	t.Put(&n)
	r.Wcc.After = n.Attr()
	return r
}
