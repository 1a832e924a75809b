package nfs4

import (
	"encoding/binary"
	"math"
	"math/bits"
	"strconv"
	"strings"

	"bfsd/fsstate"
	"bfsd/nfs/nfs4/internal/clients"
	"bfsd/nfs/xdr"
)

// attribute is the number of a file attribute (RFC 8881 §5.8).
type attribute uint32

// The attributes that this server has.
const (
	attrSupported    attribute = 0
	attrType         attribute = 1
	attrExpireType   attribute = 2
	attrChange       attribute = 3
	attrSize         attribute = 4
	attrLinkSupport  attribute = 5
	attrSymlinks     attribute = 6
	attrNamedAttr    attribute = 7
	attrFSID         attribute = 8
	attrUniqueFH     attribute = 9
	attrLeaseTime    attribute = 10
	attrReadDirError attribute = 11
	attrCanSetTime   attribute = 15
	attrCaseless     attribute = 16
	attrKeepsCase    attribute = 17
	attrChownRoot    attribute = 18
	attrFH           attribute = 19
	attrFileID       attribute = 20
	attrFilesAvail   attribute = 21
	attrFilesFree    attribute = 22
	attrFilesTotal   attribute = 23
	attrHomogeneous  attribute = 26
	attrMaxFileSize  attribute = 27
	attrMaxLink      attribute = 28
	attrMaxName      attribute = 29
	attrMaxRead      attribute = 30
	attrMaxWrite     attribute = 31
	attrMode         attribute = 33
	attrNoTrunc      attribute = 34
	attrLinks        attribute = 35
	attrOwner        attribute = 36
	attrGroup        attribute = 37
	attrRawDev       attribute = 41
	attrSpaceAvail   attribute = 42
	attrSpaceFree    attribute = 43
	attrSpaceTotal   attribute = 44
	attrSpaceUsed    attribute = 45
	attrAccessTime   attribute = 47
	attrSetAccess    attribute = 48
	attrTimeDelta    attribute = 51
	attrMetaTime     attribute = 52
	attrModifyTime   attribute = 53
	attrSetModify    attribute = 54
	attrMountedOn    attribute = 55
	attrExclusive    attribute = 75 // which attributes an exclusive creation can set
	attrCharacters   attribute = 76 // which ones names can have
	attrXattrs       attribute = 82 // xattr_support (RFC 8276 §8.2.1)
)

// bitmap is a set of attributes.
type bitmap [bitmapMax]uint32

func bitmapOf(all ...attribute) (b bitmap) {
	for _, a := range all {
		b[a/32] |= 1 << (a % 32)
	}
	return b
}

func (b *bitmap) has(a attribute) bool { return b[a/32]>>(a%32)&1 != 0 }

func (b *bitmap) and(o *bitmap) (both bitmap) {
	for i := range b {
		both[i] = b[i] & o[i]
	}
	return both
}

// decodeBitmap ignores attributes beyond those that a bitmap holds: no version has so many.
func decodeBitmap(d *xdr.Decoder) (b bitmap) {
	for i := range d.ArrayLen(anyLen, 4) {
		if word := d.Uint32(); i < len(b) {
			b[i] = word
		}
	}
	return b
}

func (b bitmap) encode(e *xdr.Encoder) {
	words := len(b)
	for words > 0 && b[words-1] == 0 {
		words--
	}
	e.Uint32(uint32(words))
	for _, word := range b[:words] {
		e.Uint32(word)
	}
}

// each calls f for the attributes of a set, in order.
func (b *bitmap) each(f func(attribute)) {
	for i, word := range b {
		for ; word != 0; word &= word - 1 {
			f(attribute(i*32 + bits.TrailingZeros32(word)))
		}
	}
}

var (
	settable   = bitmapOf(attrSize, attrMode, attrOwner, attrGroup, attrSetAccess, attrSetModify)
	writeOnly  = bitmapOf(attrSetAccess, attrSetModify)
	ofFS       = bitmapOf(attrFilesAvail, attrFilesFree, attrFilesTotal, attrSpaceAvail, attrSpaceFree, attrSpaceTotal)
	ofListing  = bitmapOf(attrFileID, attrMountedOn, attrReadDirError) // that need no look at an entry's object
	ofConstant = bitmapOf(attrSupported, attrExpireType, attrLinkSupport, attrSymlinks, attrNamedAttr, attrFSID, attrUniqueFH, attrLeaseTime,
		attrCanSetTime, attrCaseless, attrKeepsCase, attrChownRoot, attrHomogeneous, attrMaxFileSize, attrMaxLink, attrMaxName, attrMaxRead,
		attrMaxWrite, attrNoTrunc, attrTimeDelta, attrExclusive, attrCharacters)
	supported = union(settable, ofFS, ofListing, ofConstant, bitmapOf(attrType, attrChange, attrFH, attrLinks, attrRawDev, attrSpaceUsed,
		attrAccessTime, attrMetaTime, attrModifyTime))
)

func union(all ...bitmap) (b bitmap) {
	for _, o := range all {
		for i := range b {
			b[i] |= o[i]
		}
	}
	return b
}

// facts are what the values of attributes come from.
type facts struct {
	attr *fsstate.Attr
	fh   []byte
	fs   *fsstate.StatFSResult // nil: not needed
}

const (
	nanoseconds = 1_000_000_000 // in a second
	modeBits    = 0o7777        // that a mode can have
)

func encodeTime(e *xdr.Encoder, t fsstate.Time) {
	seconds, rest := t/nanoseconds, t%nanoseconds
	if rest < 0 {
		seconds, rest = seconds-1, rest+nanoseconds
	}
	e.Uint64(uint64(seconds))
	e.Uint32(uint32(rest))
}

// encode encodes a set of attributes and their values (fattr4).
func (f *facts) encode(e *xdr.Encoder, c *compound, set bitmap) {
	set.encode(e)
	values := xdr.NewEncoder(make([]byte, 0, 256))
	set.each(func(a attribute) { f.value(values, c, a) })
	e.Opaque(values.Bytes())
}

func (f *facts) value(e *xdr.Encoder, c *compound, a attribute) {
	switch a {
	case attrSupported:
		c.version.supported.encode(e)
	case attrType:
		e.Uint32(uint32(f.attr.Type)) // same numbering
	case attrExpireType, attrReadDirError:
		e.Uint32(0) // handles are valid for ever; no error
	case attrChange:
		e.Uint64(uint64(f.attr.Ctime))
	case attrSize:
		e.Uint64(f.attr.Size)
	case attrLinkSupport, attrSymlinks, attrUniqueFH, attrCanSetTime, attrKeepsCase, attrChownRoot, attrHomogeneous, attrNoTrunc, attrXattrs:
		e.Bool(true)
	case attrNamedAttr, attrCaseless:
		e.Bool(false)
	case attrFSID:
		e.Uint64(binary.BigEndian.Uint64(c.s.cfg.Cluster[:]))
		e.Uint64(0)
	case attrLeaseTime:
		e.Uint32(uint32(clients.LeaseTime.Seconds()))
	case attrFH:
		e.Opaque(f.fh)
	case attrFileID, attrMountedOn:
		e.Uint64(f.attr.Ino)
	case attrFilesAvail, attrFilesFree:
		e.Uint64(f.fs.FreeFiles)
	case attrFilesTotal:
		e.Uint64(f.fs.TotalFiles)
	case attrMaxFileSize:
		e.Uint64(c.s.cfg.MaxFileSize)
	case attrMaxLink:
		e.Uint32(fsstate.LinkMax)
	case attrMaxName:
		e.Uint32(fsstate.NameMax)
	case attrMaxRead, attrMaxWrite:
		e.Uint64(fsstate.IOMax)
	case attrMode:
		e.Uint32(f.attr.Mode)
	case attrLinks:
		e.Uint32(f.attr.Nlink)
	case attrOwner:
		e.String(strconv.FormatUint(uint64(f.attr.UID), 10))
	case attrGroup:
		e.String(strconv.FormatUint(uint64(f.attr.GID), 10))
	case attrRawDev:
		e.Uint32(f.attr.Major)
		e.Uint32(f.attr.Minor)
	case attrSpaceAvail, attrSpaceFree:
		e.Uint64(f.fs.FreeBytes)
	case attrSpaceTotal:
		e.Uint64(f.fs.TotalBytes)
	case attrSpaceUsed:
		e.Uint64(f.attr.Used)
	case attrAccessTime:
		encodeTime(e, f.attr.Atime)
	case attrTimeDelta:
		encodeTime(e, 1)
	case attrMetaTime:
		encodeTime(e, f.attr.Ctime)
	case attrModifyTime:
		encodeTime(e, f.attr.Mtime)
	case attrExclusive:
		settable.encode(e)
	case attrCharacters:
		e.Uint32(1) // not only UTF-8: names are what programs make them
	case attrSetAccess, attrSetModify: // they have no value
	}
}

// newAttrs are attributes to be set.
type newAttrs struct {
	set    fsstate.SetAttrs
	named  bitmap
	result status // of decoding them
}

// decodeAttrs decodes attributes to be set.
func (v *minorVersion) decodeAttrs(d *xdr.Decoder) (a newAttrs) {
	a.named = decodeBitmap(d)
	values := xdr.NewDecoder(d.Opaque(anyLen))
	if d.Err() != nil {
		return a
	}
	a.named.each(func(number attribute) {
		if a.result != ok {
			return
		}
		switch number {
		case attrSize:
			a.set.Size = new(values.Uint64())
		case attrMode:
			if a.set.Mode = new(values.Uint32()); *a.set.Mode&^modeBits != 0 {
				a.result = errInval
			}
		case attrOwner:
			a.set.UID = a.id(values)
		case attrGroup:
			a.set.GID = a.id(values)
		case attrSetAccess:
			a.set.Atime = a.time(values)
		case attrSetModify:
			a.set.Mtime = a.time(values)
		default:
			if a.result = errAttrNotSupp; v.supported.has(number) {
				a.result = errInval // it cannot be set
			}
		}
	})
	if a.result == ok && values.Finish() != nil {
		a.result = errBadXDR
	}
	return a
}

// id decodes an owner or a group. This server has no list of users: it knows numbers, root and nobody, each with any domain.
func (a *newAttrs) id(d *xdr.Decoder) *uint32 {
	name, _, _ := strings.Cut(d.String(opaqueMax), "@")
	switch name {
	case "root":
		name = "0"
	case "nobody", "nogroup":
		name = "65534"
	}
	n, err := strconv.ParseUint(name, 10, 32)
	if err != nil {
		a.result = errBadOwner
	}
	return new(uint32(n))
}

func (a *newAttrs) time(d *xdr.Decoder) fsstate.SetTime {
	if d.Enum(2) == 0 {
		return fsstate.SetTime{How: fsstate.TimeServer}
	}
	seconds, rest := int64(d.Uint64()), fsstate.Time(d.Uint32())
	if rest >= nanoseconds {
		a.result = errInval
	}
	seconds = min(max(seconds, math.MinInt64/nanoseconds), math.MaxInt64/nanoseconds-1) // as far as the file system's times go
	return fsstate.SetTime{How: fsstate.TimeClient, Time: fsstate.Time(seconds)*nanoseconds + rest}
}

// fromOpening reports whether open(2) with O_RDONLY|O_TRUNC makes Linux set the attributes. It truncates the file if the mode lets the caller
// write. Linux sets the size alone and asks for the attributes in the same call, or it sets the time with the size.
func (a *newAttrs) fromOpening(next op) bool {
	return *a.set.Size == 0 && (a.named == bitmapOf(attrSize) && next == opGetAttr ||
		a.named == bitmapOf(attrSize, attrSetModify) && a.set.Mtime.How == fsstate.TimeServer)
}

// marksRead reports whether FreeBSD may be setting the atime of a copy's source. It copies the data
// itself after ACCESS, and fails after any other error. Linux's utimensat(2) keeps the errors of
// POSIX: its call is SEQUENCE, PUTFH, SETATTR and GETATTR.
func (c *compound) marksRead(set fsstate.SetAttrs, next op) bool {
	fromLinux := c.index == 2 && next == opGetAttr
	return c.minor >= 2 && !fromLinux && set == fsstate.SetAttrs{Atime: fsstate.SetTime{How: fsstate.TimeServer}}
}

// facts returns what a set of attributes needs to know of the current object.
func (c *compound) facts(set bitmap) (*facts, status) {
	f := &facts{attr: c.current.attr, fh: c.current.fh(c.s)}
	if c.current.pseudo != "" {
		names, result := c.exportsBelow(c.current.pseudo)
		f.attr, f.fs = c.current.pseudoAttr(names), new(fsstate.StatFSResult)
		if result == ok && set.and(&ofFS) != (bitmap{}) {
			f.fs, result = c.spaceBelow(c.current.pseudo)
		}
		return f, result
	}
	if set.and(&ofFS) != (bitmap{}) {
		res, result := invoke[*fsstate.StatFSResult](c, &fsstate.StatFS{Object: c.current.handle})
		if result != ok {
			return nil, result
		}
		f.fs, f.attr = res, res.Attr
	}
	if f.attr == nil {
		res, result := invoke[*fsstate.GetAttrResult](c, &fsstate.GetAttr{Object: c.current.handle})
		if result != ok {
			return nil, result
		}
		f.attr = &res.Attr
	}
	c.current.attr = f.attr
	return f, ok
}

// getAttr is GETATTR (RFC 8881 §18.7).
func getAttr(c *compound, d *xdr.Decoder) action {
	asked := decodeBitmap(d)
	return func() (status, body) {
		if asked.and(&writeOnly) != (bitmap{}) {
			return errInval, nil
		}
		set := asked.and(&c.version.supported)
		f, result := c.facts(set)
		return result, func(e *xdr.Encoder) { f.encode(e, c, set) }
	}
}

// setAttr is SETATTR (RFC 8881 §18.30).
func setAttr(c *compound, d *xdr.Decoder) action {
	id := decodeStateID(d)
	a := c.version.decodeAttrs(d)
	ahead := *d
	next := op(ahead.Uint32())
	c.require(a.result)
	return func() (status, body) {
		res, result := c.setAttrs(id, &a, next)
		if (result == errPerm || result == errROFS) && c.marksRead(a.set, next) {
			result = errAccess
		}
		if result != ok {
			return result, nil
		}
		c.current.attr = res.Wcc.After
		return ok, a.named.encode
	}
}

// setAttrs sets attributes of the current object. A new size follows the rules of WRITE.
func (c *compound) setAttrs(id clients.StateID, a *newAttrs, next op) (*fsstate.SetAttrResult, status) {
	args := &fsstate.SetAttr{Object: c.current.handle, Set: a.set}
	if a.set.Size == nil {
		return invoke[*fsstate.SetAttrResult](c, args)
	}
	under, result := c.mayUse(id, shareWrite)
	if result == errOpenMode && a.fromOpening(next) {
		var granted uint32
		if granted, result = c.grants(fsstate.AccessModify); result == ok && granted == 0 {
			result = errAccess
		}
	}
	if result != ok {
		return nil, result
	}
	res, result := writeUnder[*fsstate.SetAttrResult](c, under, args)
	return res, c.notRegular(result)
}

// compareAttrs compares the current object's attributes with given ones, for VERIFY and NVERIFY (RFC 8881 §18.31 and §18.15).
func compareAttrs(c *compound, d *xdr.Decoder, ifSame, otherwise status) action {
	set, values := decodeBitmap(d), d.Opaque(anyLen)
	return func() (status, body) {
		switch {
		case set.and(&c.version.supported) != set:
			return errAttrNotSupp, nil
		case set.has(attrReadDirError), set.and(&writeOnly) != (bitmap{}):
			return errInval, nil
		}
		f, result := c.facts(set)
		if result != ok {
			return result, nil
		}
		e := xdr.NewEncoder(nil)
		set.each(func(a attribute) { f.value(e, c, a) })
		if string(e.Bytes()) == string(values) {
			return ifSame, nil
		}
		return otherwise, nil
	}
}

func verify(c *compound, d *xdr.Decoder) action {
	return compareAttrs(c, d, ok, errNotSame)
}

func nVerify(c *compound, d *xdr.Decoder) action {
	return compareAttrs(c, d, errSame, ok)
}
