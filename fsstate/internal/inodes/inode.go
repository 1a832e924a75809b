package inodes

import (
	"encoding/binary"

	"bfsd/fsstate/fsop"
)

// Inode is a decoded inode. Its record is big-endian:
//
//	type (1) flag (1) mode (2) nlink (4) uid (4) gid (4) size (8) used (8) gen (8) atime (8) mtime (8) ctime (8)
//	parent (8)
//
// and for some eight bytes more: a device's major and minor number, the verifier of an
// exclusively created file (flag 1), or the place of a removed file in its queue (flag 2, or 3 if it is frozen).
// Xattrs (4) and Reserved (8) follow, up to the last of them that is not 0. With
// flagLists, access control lists come first, right after parent (acl.go).
type Inode struct {
	Ino                 uint64
	Type                fsop.FileType
	Exclusive           bool
	Removed             bool // it has no name any more (removed.go)
	Frozen              bool // with Removed: a restore has removed it, so nobody may write to it
	Mode                uint32
	Nlink               uint32
	UID, GID            uint32
	Size                uint64 // of a directory: the charge for its entries, zero only if it is empty
	Used                uint64 // the charge for all its pairs, lists and reserved holes
	Xattrs              uint64 // the part of Used that is for extended attributes
	Reserved            uint64 // the part of Used that is for holes (allocated.go)
	Gen                 uint64
	Atime, Mtime, Ctime fsop.Time
	Parent              uint64 // the directory of its name, for the root itself; 0 if it is hard-linked (see names.go)
	Extra               uint64
	Lists               fsop.ACLs // as stored: see ACLs
}

// The lengths of a record, in bytes.
const (
	InodeLen    = 72
	InodeLenMax = InodeLen + 8 + 4 + 8 // without lists
)

const flagLists = 0x80

func (n *Inode) hasExtra() bool {
	return n.Type == fsop.TypeBlock || n.Type == fsop.TypeChar || n.Exclusive || n.Removed
}

// Encode writes the record to buf, or to new memory if lists make it too long, and returns it.
func (n *Inode) Encode(buf *[InodeLenMax]byte) []byte {
	b := buf[:InodeLen]
	b[0] = byte(n.Type)
	switch {
	case n.Exclusive:
		b[1] = 1
	case n.Removed && n.Frozen:
		b[1] = 3
	case n.Removed:
		b[1] = 2
	default:
		b[1] = 0
	}
	binary.BigEndian.PutUint16(b[2:], uint16(n.Mode))
	binary.BigEndian.PutUint32(b[4:], n.Nlink)
	binary.BigEndian.PutUint32(b[8:], n.UID)
	binary.BigEndian.PutUint32(b[12:], n.GID)
	binary.BigEndian.PutUint64(b[16:], n.Size)
	binary.BigEndian.PutUint64(b[24:], n.Used)
	binary.BigEndian.PutUint64(b[32:], n.Gen)
	binary.BigEndian.PutUint64(b[40:], uint64(n.Atime))
	binary.BigEndian.PutUint64(b[48:], uint64(n.Mtime))
	binary.BigEndian.PutUint64(b[56:], uint64(n.Ctime))
	binary.BigEndian.PutUint64(b[64:], n.Parent)
	if n.Lists.Size() > 0 {
		b[1] |= flagLists
		b = n.appendLists(b)
	}
	if n.hasExtra() {
		b = binary.BigEndian.AppendUint64(b, n.Extra)
	}
	if n.Xattrs > 0 || n.Reserved > 0 {
		b = binary.BigEndian.AppendUint32(b, uint32(n.Xattrs))
	}
	if n.Reserved > 0 {
		b = binary.BigEndian.AppendUint64(b, n.Reserved)
	}
	return b
}

// Decode reads the record of inode ino; false if it is not one.
func (n *Inode) Decode(ino uint64, b []byte) bool {
	if len(b) < InodeLen {
		return false
	}
	*n = Inode{
		Ino:       ino,
		Type:      fsop.FileType(b[0]),
		Exclusive: b[1]&^flagLists == 1,
		Removed:   b[1]&^flagLists == 2 || b[1]&^flagLists == 3,
		Frozen:    b[1]&^flagLists == 3,
		Mode:      uint32(binary.BigEndian.Uint16(b[2:])),
		Nlink:     binary.BigEndian.Uint32(b[4:]),
		UID:       binary.BigEndian.Uint32(b[8:]),
		GID:       binary.BigEndian.Uint32(b[12:]),
		Size:      binary.BigEndian.Uint64(b[16:]),
		Used:      binary.BigEndian.Uint64(b[24:]),
		Gen:       binary.BigEndian.Uint64(b[32:]),
		Atime:     fsop.Time(binary.BigEndian.Uint64(b[40:])),
		Mtime:     fsop.Time(binary.BigEndian.Uint64(b[48:])),
		Ctime:     fsop.Time(binary.BigEndian.Uint64(b[56:])),
		Parent:    binary.BigEndian.Uint64(b[64:]),
	}
	lists, b := b[1]&flagLists != 0, b[InodeLen:]
	if lists {
		if b, lists = n.cutLists(b); !lists {
			return false
		}
	}
	if n.hasExtra() {
		if len(b) < 8 {
			return false
		}
		n.Extra, b = binary.BigEndian.Uint64(b), b[8:]
	}
	switch len(b) {
	case 4:
		n.Xattrs = uint64(binary.BigEndian.Uint32(b))
		return n.Xattrs > 0
	case 4 + 8:
		n.Xattrs, n.Reserved = uint64(binary.BigEndian.Uint32(b)), binary.BigEndian.Uint64(b[4:])
		return n.Reserved > 0
	}
	return len(b) == 0
}

// ContentBytes returns the charge for an inode's pages, entries or target.
func (n *Inode) ContentBytes() uint64 { return n.Used - n.Xattrs - n.Reserved - n.Lists.Size() }

// Handle returns the handle by which clients name the live inode.
func (n *Inode) Handle() fsop.Handle {
	h := fsop.Handle{Ino: n.Ino, Gen: n.Gen}
	if n.Removed {
		return h.Removed()
	}
	return h
}

// Attr returns a copy of the attributes that clients see.
func (n *Inode) Attr() *fsop.Attr {
	a := new(fsop.Attr)
	n.AttrInto(a)
	return a
}

// AttrInto is Attr for a caller that has the memory.
func (n *Inode) AttrInto(a *fsop.Attr) {
	*a = fsop.Attr{
		Type: n.Type, Mode: n.Mode, Nlink: n.Nlink, UID: n.UID, GID: n.GID, Size: n.Size, Used: n.Used,
		Ino: n.Ino, Gen: n.Gen, Atime: n.Atime, Mtime: n.Mtime, Ctime: n.Ctime,
	}
	if n.Type == fsop.TypeBlock || n.Type == fsop.TypeChar {
		a.Major, a.Minor = uint32(n.Extra>>32), uint32(n.Extra)
	}
	if n.Lists.Size() > 0 && fsop.Bare(a) { // lists and extended attributes happen to fill a page
		a.Used++
	}
}

// WccBefore returns the Wcc of an object that has not been changed yet.
func (n *Inode) WccBefore() fsop.Wcc {
	var both struct { // one allocation
		before fsop.PreAttr
		after  fsop.Attr
	}
	both.before = fsop.PreAttr{Size: n.Size, Mtime: n.Mtime, Ctime: n.Ctime}
	n.AttrInto(&both.after)
	return fsop.Wcc{Before: &both.before, After: &both.after}
}

// Regular returns the status of a read or write of n.
func (n *Inode) Regular() fsop.Status {
	switch n.Type {
	case fsop.TypeRegular:
		return fsop.OK
	case fsop.TypeDirectory:
		return fsop.EISDIR
	default:
		return fsop.EINVAL
	}
}

// Written records that a file's data or attributes have changed. This ends the use of the verifier
// of its exclusive CREATE (RFC 1813 §3.3.8). Clients reuse verifiers after a boot or on a cloned
// machine, so it is cleared.
func (s *State) Written(n *Inode) {
	if s.FeatureLevel >= fsop.LevelData && n.Exclusive {
		n.Exclusive, n.Extra = false, 0
	}
}

// SameAttributes reports whether two inodes have the same rights and mtime.
func (n *Inode) SameAttributes(o *Inode) bool { return n.SameRights(o) && n.Mtime == o.Mtime }

// SameRights reports whether two inodes have the same owner, group, mode and lists.
func (n *Inode) SameRights(o *Inode) bool {
	return n.UID == o.UID && n.GID == o.GID && n.Mode == o.Mode && n.Lists == o.Lists
}
