package inodes

import "bfsd/internal/fsop"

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

// Permits applies the mode bits alone, as access(2) does. The superuser may do everything except
// execute a file without any execute bit.
func (n *Inode) Permits(c *fsop.Cred, want uint32) bool {
	if fsop.IsRoot(c) {
		return want&MayExec == 0 || n.Type == fsop.TypeDirectory || n.Mode&0o111 != 0
	}
	bits := n.Mode
	switch {
	case c.UID == n.UID:
		bits >>= 6
	case fsop.InGroup(c, n.GID):
		bits >>= 3
	}
	return bits&want == want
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

// Grants returns the bits of Access that a credential has.
func (n *Inode) Grants(c *fsop.Cred) uint32 {
	read, write, exec := n.Permits(c, MayRead), n.Permits(c, MayWrite), n.Permits(c, MayExec)
	granted := uint32(0)
	grant := func(ok bool, bits uint32) {
		if ok {
			granted |= bits
		}
	}
	grant(read, fsop.AccessRead)
	if n.Type == fsop.TypeDirectory {
		grant(exec, fsop.AccessLookup)
		grant(write, fsop.AccessModify|fsop.AccessExtend|fsop.AccessDelete)
	} else {
		grant(write, fsop.AccessModify|fsop.AccessExtend)
		grant(exec, fsop.AccessExecute)
	}
	return granted
}
