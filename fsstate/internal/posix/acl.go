package posix

import (
	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/inodes"
)

// modePerm has the bits of a mode that lists and umasks concern.
const modePerm = 0o777

// GetACL answers fsop.GetACL.
func GetACL(v inodes.View, a *fsop.GetACL) *fsop.GetACLResult {
	var n inodes.Inode
	if s := v.Load(a.Object, &n); s != fsop.OK {
		return &fsop.GetACLResult{Head: fsop.Head{Status: s}}
	}
	return &fsop.GetACLResult{Attr: n.Attr(), ACLs: n.ACLs()}
}

// maySetLists checks a change of lists, as Linux's set_posix_acl does.
func maySetLists(n *inodes.Inode, c *fsop.Cred, set *fsop.SetAttrs) fsop.Status {
	switch {
	case set.ACL == nil && set.DefaultACL == nil:
		return fsop.OK
	case n.Type == fsop.TypeSymlink:
		return fsop.ENOTSUPP
	case n.Type != fsop.TypeDirectory && set.DefaultACL != nil && *set.DefaultACL != "":
		return fsop.EACCES
	case !inodes.Owns(c, n):
		return fsop.EPERM
	}
	return fsop.OK
}

// listsAfter returns the lists that an inode stores after a change.
func listsAfter(n *inodes.Inode, set *fsop.SetAttrs) fsop.ACLs {
	l := n.Lists
	if set.ACL != nil {
		l.Access = inodes.StoredACL(*set.ACL)
	}
	if set.DefaultACL != nil {
		l.Default = *set.DefaultACL
	}
	return l
}

// setModeOfList sets the mode that a new access list implies. Removing a list leaves the mode.
func setModeOfList(n *inodes.Inode, c *fsop.Cred, l *fsop.ACL) {
	if l != nil && *l != "" {
		setMode(n, c, n.Mode&^modePerm|l.Mode())
	}
}

// inheritLists gives a new inode its directory's default list, which limits the mode in place of
// the umask (acl(5), "Object creation"). Lists that the caller brings replace the inherited ones.
func inheritLists(n *inodes.Inode, c *fsop.Cred, dir *inodes.Inode, set *fsop.SetAttrs) fsop.Status {
	switch list := dir.Lists.Default; {
	case n.Type == fsop.TypeSymlink:
		return fsop.OK
	case list == "":
		n.Mode &^= set.Umask & modePerm
	default:
		n.Mode &^= modePerm &^ list.Mode()
		n.Lists.Access = inodes.StoredACL(list)
		if n.Type == fsop.TypeDirectory {
			n.Lists.Default = list
		}
	}
	n.Lists = listsAfter(n, set)
	setModeOfList(n, c, set.ACL)
	return maySetLists(n, c, set)
}

// mayInheritAgain reports whether a CREATE may pass an existing file off as new. By NFS 3, Linux
// then sets the inherited list itself, which must neither fail nor change the file's rights.
func mayInheritAgain(n *inodes.Inode, c *fsop.Cred, dir *inodes.Inode, mode *uint32) bool {
	list := inodes.StoredACL(dir.Lists.Default)
	return list == "" || mode == nil || inodes.Owns(c, n) && n.Lists.Access == list && n.Mode == *mode&modePerm
}
