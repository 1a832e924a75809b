package put

import (
	"encoding/binary"
	"errors"
	"math/bits"
	"slices"
	"strconv"
	"strings"

	"bfsd/fsstate/fsop"
	"bfsd/internal/base/terminal"
	"bfsd/nfs/ace"
	"bfsd/nfs/xdr"
)

var errChanged = errors.New("it changed while it was read")

// source is an open local file. All that is known of it comes from that one inode.
type source struct {
	descriptors
	mount
	fsop.Attr // Size is 0 unless it is a regular file or a symbolic link
	device    uint64
	uncounted uint64 // the bytes of its weight that Done still lacks

	// describe sets these, and may narrow Mode.
	link   string
	lists  fsop.ACLs // without an access list that says no more than the mode
	xattrs []fsop.Xattr
	lost   []string // the kinds of properties that the copy lacks
}

// mount describes the file system of a source.
type mount struct {
	isNFS                   bool
	hasUniqueInodes         bool
	hasTrueHoles            bool
	hidesLists, hidesXattrs bool // the server may have them all the same
}

// is reports whether s is this directory of the cluster, seen through a mount. No read changes the
// access time there.
func (s *source) is(a *fsop.Attr) bool { return a != nil && s.Ino == a.Ino && s.Atime == a.Atime }

func (s *source) hasData() bool  { return s.Type == fsop.TypeRegular && s.Size > 0 }
func (s *source) hasLists() bool { return s.lists != fsop.ACLs{} }

func (s *source) matches(a *fsop.Attr) bool {
	return a.Mode == s.Mode && a.UID == s.UID && a.GID == s.GID && a.Mtime == s.Mtime
}

// settings returns the attributes of a complete copy. Its lists replace inherited ones.
func (s *source) settings() fsop.SetAttrs {
	return fsop.SetAttrs{
		Mode: &s.Mode, UID: &s.UID, GID: &s.GID, Mtime: fsop.SetTime{How: fsop.TimeClient, Time: s.Mtime},
		ACL: new(s.lists.Access.WithMode(s.Mode)), DefaultACL: &s.lists.Default,
	}
}

// attrSpace returns the space that a copy takes beside its name and its pages.
func (s *source) attrSpace() uint64 {
	space := s.lists.Size() + uint64(len(s.link))
	for _, x := range s.xattrs {
		space += uint64(len(x.Name)+len(x.Value)) + 36 + 32*wholePages(uint64(len(x.Value)))/fsop.PageSize
	}
	return space
}

func beyondMode(l fsop.ACLs) fsop.ACLs {
	if !l.Access.Extended() {
		l.Access = ""
	}
	return l
}

// Linux shows lists as these extended attributes.
const (
	posixAccess  = "system.posix_acl_access"
	posixDefault = "system.posix_acl_default"
	nfs4List     = "system.nfs4_acl"
)

// takeXattrs sorts the named extended attributes into lists, users' attributes and losses.
func (s *source) takeXattrs(names []string, get func(name string) ([]byte, error)) error {
	size, expressible := 0, true
	for _, name := range slices.Sorted(slices.Values(names)) {
		namespace, short, _ := strings.Cut(name, ".")
		if namespace != "user" && name != posixAccess && name != posixDefault && name != nfs4List {
			if !strings.HasPrefix(name, "system.nfs4_") { // other views of the list
				s.lost = append(s.lost, "extended attributes in the namespace "+terminal.Quote(namespace))
			}
			continue
		}
		value, err := get(name)
		switch {
		case err != nil:
			return err
		case value == nil: // listed, but absent
		case name == posixAccess:
			s.lists.Access = decodePOSIX(value)
		case name == posixDefault:
			s.lists.Default = decodePOSIX(value)
		case name == nfs4List:
			s.lists, expressible = decodeNFS4(value, s.Type == fsop.TypeDirectory)
		case len(s.xattrs) == fsop.XattrsMax || size+len(short)+len(value) > fsop.XattrBytesMax:
			s.lost = append(s.lost, "extended attributes beyond 256, or 512 KiB, for a file")
		default:
			size += len(short) + len(value)
			s.xattrs = append(s.xattrs, fsop.Xattr{Name: short, Value: value})
		}
	}
	if !expressible || fsop.CheckACL(&s.lists.Access) != nil || fsop.CheckACL(&s.lists.Default) != nil {
		s.lost = append(s.lost, "ACLs that are too long, have names for numbers, or have no POSIX form; only the owner may use such a copy")
		s.lists, s.Mode = fsop.ACLs{}, s.Mode&^0o077
	}
	if s.lists.Access != "" { // by NFS 4 the mode may promise more than the list gives
		s.Mode = s.Mode&^0o077 | s.lists.Access.Mode()&0o077
		s.lists.Access = s.lists.Access.WithMode(s.Mode)
	}
	s.lists = beyondMode(s.lists)
	return nil
}

// decodePOSIX reads a version, then entries of a tag, permissions and an id. Each tag is a bit, in
// the order of fsop's tags. The result may be invalid.
func decodePOSIX(b []byte) fsop.ACL {
	var entries []fsop.ACLEntry
	for b = b[min(4, len(b)):]; len(b) >= 8; b = b[8:] {
		e := fsop.ACLEntry{Tag: fsop.ACLTag(bits.TrailingZeros8(b[0])), Perm: uint32(b[2])}
		if e.Tag.Named() {
			e.ID = binary.LittleEndian.Uint32(b[4:])
		}
		entries = append(entries, e)
	}
	return fsop.NewACL(entries...)
}

var specialNames = map[string]fsop.ACLTag{"OWNER@": fsop.ACLOwner, "GROUP@": fsop.ACLOwningGroup, "EVERYONE@": fsop.ACLOther}

// decodeNFS4 translates the attribute acl of RFC 8881 §6.2.1 into lists that give no more.
func decodeNFS4(b []byte, isDir bool) (lists fsop.ACLs, ok bool) {
	const inherited = 0x80 // a flag that only says where an entry came from
	d := xdr.NewDecoder(b)
	entries := make([]ace.Entry, d.ArrayLen(ace.Max, 16))
	for i := range entries {
		e := &entries[i]
		e.Type, e.Flags, e.Mask = d.Uint32(), d.Uint32()&^inherited, d.Uint32()
		who := d.String(len(b))
		if e.Who, ok = specialNames[who]; ok {
			continue
		}
		id, err := strconv.ParseUint(who, 10, 32)
		if err != nil {
			return lists, false
		}
		e.Who, e.ID = fsop.ACLUser, uint32(id)
		if e.Flags&ace.IsGroup != 0 {
			e.Who = fsop.ACLGroup
		}
	}
	if d.Err() != nil || len(entries) == 0 {
		return lists, d.Err() == nil
	}
	return ace.Take(entries, isDir)
}
