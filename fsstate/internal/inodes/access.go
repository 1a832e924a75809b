package inodes

import "bfsd/fsstate/fsop"

// The permission bits of one octal digit of the mode.
const (
	MayRead  = 4
	MayWrite = 2
	MayExec  = 1
)

// The bits of a mode.
const (
	ModeMask   = 0o7777
	ModeSetUID = 0o4000
	ModeSetGID = 0o2000
	ModeSticky = 0o1000
)

// Owns reports whether the credential has the owner's rights to n.
func Owns(c *fsop.Cred, n *Inode) bool { return fsop.IsRoot(c) || c.UID == n.UID }

// Permits decides every permission, by the mode and the access list, as access(2) does. The
// superuser may do everything except execute a file without any execute bit.
func (n *Inode) Permits(c *fsop.Cred, want uint32) bool {
	if fsop.IsRoot(c) {
		return want&MayExec == 0 || n.Type == fsop.TypeDirectory || n.Mode&0o111 != 0
	}
	bits := n.Mode
	switch {
	case c.UID == n.UID:
		bits >>= 6
	case n.listDecides():
		bits = n.listGrants(c, want)
	case fsop.InGroup(c, n.GID):
		bits >>= 3
	}
	return bits&want == want
}

// listDecides reports whether there is an access list that counts. Linux ignores one whose mask is
// empty, so that its users and groups are among the others.
func (n *Inode) listDecides() bool { return n.Lists.Access != "" && n.Mode&0o070 != 0 }

// listGrants returns the permissions of the entry that decides for a user who is not the owner.
// Rights of several groups do not add up (acl(5), "Access check algorithm").
func (n *Inode) listGrants(c *fsop.Cred, want uint32) uint32 {
	otherwise := n.Mode
	for e := range n.Lists.Access.All() {
		member := e.Tag == fsop.ACLOwningGroup && fsop.InGroup(c, n.GID) || e.Tag == fsop.ACLGroup && fsop.InGroup(c, e.ID)
		if e.Tag == fsop.ACLUser && e.ID == c.UID || member && e.Perm&want == want {
			return e.Perm & (n.Mode >> 3)
		}
		if member {
			otherwise = 0
		}
	}
	return otherwise
}

// PermitsRead is Permits for READ. A client checks the mode when it opens a file and may go on
// reading after a chmod, so the owner may always read. The server cannot distinguish reading a
// program from executing it, so execute permission suffices (RFC 1813 §4.4, "Permission issues").
func (n *Inode) PermitsRead(c *fsop.Cred) bool {
	return c.UID == n.UID || n.Permits(c, MayRead) || n.Permits(c, MayExec)
}

// PermitsWrite is Permits for WRITE and for changing the size: the owner always may (RFC 1813
// §4.4).
func (n *Inode) PermitsWrite(c *fsop.Cred) bool {
	return c.UID == n.UID || n.Permits(c, MayWrite)
}

// TakesXattrs reports whether an inode can have extended attributes. The mode of other types says
// who may use a device or a socket, not who may take space (xattr(7)).
func (n *Inode) TakesXattrs() bool { return n.Type == fsop.TypeRegular || n.Type == fsop.TypeDirectory }

// MayWriteXattrs checks a change to extended attributes, as Linux's xattr_permission does. An open
// file gives no right to them, so the owner is no exception.
func (n *Inode) MayWriteXattrs(c *fsop.Cred) fsop.Status {
	switch {
	case !n.TakesXattrs(), n.Type == fsop.TypeDirectory && n.Mode&ModeSticky != 0 && !Owns(c, n):
		return fsop.EPERM
	case !n.Permits(c, MayWrite):
		return fsop.EACCES
	}
	return fsop.OK
}
