package inodes

import "bfsd/fsstate/fsop"

// Access control lists are part of an inode's record, not pairs of their own. So whoever has the
// mode has them, too: a snapshot, a gateway's cache, a restore that is half done. A check of a
// permission reads nothing more.
//
// The mode owns the permissions of the owner, the mask and the others. A stored access list has
// zeros there, and one that says no more than the mode is not stored.

// StoredACL returns an access list as Inode.Lists has it.
func StoredACL(l fsop.ACL) fsop.ACL {
	if !l.Extended() {
		return ""
	}
	return l.WithMode(0)
}

// ACLs returns the lists that users see.
func (n *Inode) ACLs() fsop.ACLs {
	return fsop.ACLs{Access: n.Lists.Access.WithMode(n.Mode), Default: n.Lists.Default}
}

// MaySetLists checks space and quotas for SetLists.
func (t *Table) MaySetLists(c *fsop.Cred, n *Inode, l fsop.ACLs) fsop.Status {
	if l.Size() <= n.Lists.Size() {
		return fsop.OK
	}
	return t.mayStore(c, n, l.Size()-n.Lists.Size(), 0)
}

// SetLists replaces an inode's lists, and leaves its mode alone.
func (t *Table) SetLists(n *Inode, l fsop.ACLs) {
	t.discharge(n, n.Lists.Size())
	t.charge(n, l.Size())
	n.Lists = l
}

// appendLists appends their part of a record: the number of entries in each (1), then both.
func (n *Inode) appendLists(b []byte) []byte {
	b = append(b, byte(n.Lists.Access.Len()), byte(n.Lists.Default.Len()))
	return append(append(b, n.Lists.Access...), n.Lists.Default...)
}

// cutLists decodes what appendLists has appended.
func (n *Inode) cutLists(b []byte) (rest []byte, ok bool) {
	if len(b) < 2 {
		return nil, false
	}
	access, size := int(b[0])*fsop.ACLEntryLen, (int(b[0])+int(b[1]))*fsop.ACLEntryLen
	if b = b[2:]; size == 0 || size > len(b) {
		return nil, false
	}
	both := fsop.ACL(b[:size])
	n.Lists = fsop.ACLs{Access: both[:access], Default: both[access:]}
	return b[size:], true
}
