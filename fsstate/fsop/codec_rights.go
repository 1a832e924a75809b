package fsop

import (
	"encoding/binary"

	"bfsd/internal/base/msgpack"
)

// From LevelACL on an encoded operation may have two more parts. Earlier levels must refuse them,
// and a decoder skips unknown fields of a struct. So each changes the first byte:
//
//   - Groups that the front end has looked up precede the operation: groupsMark, their number
//     (2 bytes) and each of them (4 bytes), big-endian. The envelope keeps those of the call.
//   - New rights lie between envelope and arguments, in an array of three.
const (
	groupsMark = 0xc3
	arrayOf3   = 0x93
)

func appendGroups(b []byte, gids []uint32) []byte {
	b = binary.BigEndian.AppendUint16(append(b, groupsMark), uint16(len(gids)))
	for _, gid := range gids {
		b = binary.BigEndian.AppendUint32(b, gid)
	}
	return b
}

// CutGroups splits an encoded operation from the groups that were looked up for it; nil if none
// were. The rest is the same in a retransmission, whose look-up may give other groups.
func CutGroups(op []byte) (gids []uint32, rest []byte) {
	if len(op) < 3 || op[0] != groupsMark {
		return nil, op
	}
	count, rest := int(binary.BigEndian.Uint16(op[1:])), op[3:]
	if count > LookedUpMax || len(rest) < 4*count {
		return nil, op
	}
	gids = make([]uint32, count)
	for i := range gids {
		gids[i] = binary.BigEndian.Uint32(rest[4*i:])
	}
	return gids, rest[4*count:]
}

// rights are the fields of SetAttrs that its own encoding lacks.
type rights struct {
	Umask           uint32
	ACL, DefaultACL *ACL
}

// attrsOf returns the attributes that arguments set; nil if their kind sets none.
func attrsOf(args Args) *SetAttrs {
	switch a := args.(type) {
	case *SetAttr:
		return &a.Set
	case *Create:
		return &a.Set
	case *Mkdir:
		return &a.Set
	case *Symlink:
		return &a.Set
	case *Mknod:
		return &a.Set
	}
	return nil
}

// rightsOf returns the rights that arguments set; nil if they set none.
func rightsOf(args Args) *rights {
	s := attrsOf(args)
	if s == nil || s.Umask == 0 && s.ACL == nil && s.DefaultACL == nil {
		return nil
	}
	return &rights{s.Umask, s.ACL, s.DefaultACL}
}

func appendRights(b []byte, r rights) []byte {
	if r.ACL != nil || r.DefaultACL != nil {
		return AppendValue(b, new(r))
	}
	b = msgpack.AppendUint(append(b, arrayOf3), uint64(r.Umask))
	return append(b, msgpack.Nil, msgpack.Nil)
}

// hotOpWithUmask is hotOp after rights without lists, which NFS 4.2 sends with each new file.
func (c *cursor) hotOpWithUmask(args Args) bool {
	c.FixArray(3)
	umask := c.Uint32()
	noACL, noDefaultACL := c.SkipNil(), c.SkipNil()
	s := attrsOf(args)
	if s == nil || umask == 0 || !noACL || !noDefaultACL {
		return false
	}
	s.Umask = umask
	return c.hotOp(args)
}

// decodeWithRights decodes rights, and the arguments that follow them. Empty rights are an error,
// because InForce could not see that earlier levels refuse the operation.
func decodeWithRights(b []byte, args Args) error {
	var r rights
	rest, err := decodeValue(b, &r)
	if err != nil {
		return err
	}
	s := attrsOf(args)
	if s == nil || r == (rights{}) {
		return errNoRights
	}
	err = DecodeAll(rest, args)
	s.Umask, s.ACL, s.DefaultACL = r.Umask, r.ACL, r.DefaultACL
	return err
}
