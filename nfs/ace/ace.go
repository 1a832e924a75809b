// Package ace translates between POSIX access control lists and the access control entries of NFS
// version 4 (RFC 8881 §6). Its results are those of Linux's server, which follows
// draft-ietf-nfsv4-acl-mapping, except where that grants more than the entries do. It knows neither
// XDR nor files.
//
// Start reading at Show, then Take.
package ace

import "bfsd/fsstate/fsop"

// Entry is an nfsace4. fsop.ACLOther stands for EVERYONE@, which includes all other principals.
type Entry struct {
	Type, Flags, Mask uint32
	Who               fsop.ACLTag
	ID                uint32
}

// Max bounds the entries that Show returns: an allowance and a denial for each entry of two lists.
const Max = 4 * fsop.ACLMax

// The types.
const (
	Allow = 0
	Deny  = 1
)

// The flags.
const (
	fileInherit = 0x01
	dirInherit  = 0x02
	inheritOnly = 0x08
	IsGroup     = 0x40

	inherit = fileInherit | dirInherit
)

// The bits of a mask.
const (
	readData    = 0x000001
	writeData   = 0x000002
	appendData  = 0x000004
	execute     = 0x000020
	deleteChild = 0x000040
	readAttrs   = 0x000080
	writeAttrs  = 0x000100
	deleteSelf  = 0x010000
	readACL     = 0x020000
	writeACL    = 0x040000
	synchronize = 0x100000
)

// needs has the bits of a mask that the permissions x, w and r stand for.
type needs [3]uint32

func needsOf(dir bool) needs {
	if dir {
		return needs{execute, writeData | appendData | deleteChild, readData}
	}
	return needs{execute, writeData | appendData, readData}
}

func (n needs) mask(perm uint32) (mask uint32) {
	for i, bits := range n {
		if perm>>i&1 != 0 {
			mask |= bits
		}
	}
	return mask
}

// perm returns the permissions of which a mask has all bits.
func (n needs) perm(mask uint32) (perm uint32) {
	for i, bits := range n {
		if mask&bits == bits {
			perm |= 1 << i
		}
	}
	return perm
}

// Show returns the entries that grant what the lists of a file or a directory do.
func Show(l fsop.ACLs, dir bool) []Entry {
	n := needsOf(dir)
	return append(n.show(l.Access, 0), n.show(l.Default, inherit|inheritOnly)...)
}

// show translates one list. POSIX stops at the first class that a user is in, and NFS goes on. So
// each class is denied what only later ones have.
func (n needs) show(l fsop.ACL, flags uint32) (entries []Entry) {
	var owner, users, groups, other class
	for e := range l.All() {
		switch e.Tag {
		case fsop.ACLOwner:
			owner.add(e, 7)
		case fsop.ACLUser:
			users.add(e, l.Mode()>>3)
		case fsop.ACLOwningGroup, fsop.ACLGroup:
			groups.add(e, l.Mode()>>3)
		case fsop.ACLOther:
			other.add(e, 7)
		case fsop.ACLMask:
		}
	}
	add := func(typ uint32, e fsop.ACLEntry, mask uint32) {
		entry := Entry{Type: typ, Flags: flags, Mask: mask, Who: e.Tag, ID: e.ID}
		if e.Tag == fsop.ACLGroup {
			entry.Flags |= IsGroup
		}
		if mask != 0 {
			entries = append(entries, entry)
		}
	}
	const always = readAttrs | readACL | synchronize
	for _, e := range owner.entries {
		add(Deny, e, n.mask((users.perm|groups.perm|other.perm)&^e.Perm))
		add(Allow, e, n.mask(e.Perm)|always|writeAttrs|writeACL)
	}
	for _, e := range users.entries {
		add(Deny, e, n.mask((groups.perm|other.perm)&^e.Perm))
		add(Allow, e, n.mask(e.Perm)|always)
	}
	for _, e := range groups.entries { // before any denial, because a user may be in several
		add(Allow, e, n.mask(e.Perm)|always)
	}
	for _, e := range groups.entries {
		add(Deny, e, n.mask(other.perm&^e.Perm))
	}
	for _, e := range other.entries {
		add(Allow, e, n.mask(e.Perm)|always)
	}
	return entries
}

// class has entries of equal precedence, and the permissions that any of them has.
type class struct {
	entries []fsop.ACLEntry
	perm    uint32
}

func (c *class) add(e fsop.ACLEntry, mask uint32) {
	e.Perm &= mask
	c.entries, c.perm = append(c.entries, e), c.perm|e.Perm
}
