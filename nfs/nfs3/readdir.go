package nfs3

import "bfsd/nfs/xdr"

// Encoded sizes of directory listings, in bytes, for a server to keep to the caller's limits (RFC 1813 §3.3.16, §3.3.17). The
// length of each name, rounded up to a multiple of four, comes on top.
const (
	// DirListSize is the size of a listing without entries: the directory's attributes, the cookie verifier, the end of the list
	// and the end-of-directory flag.
	DirListSize = 4 + fattrSize + CookieVerfSize + 4 + 4
	// EntrySize is the size of a READDIR entry without its name: list pointer, file id, name length, cookie.
	EntrySize = 4 + 8 + 4 + 8
	// EntryPlusSize is the size of a READDIRPLUS entry without its name and handle: EntrySize, attributes, handle length.
	EntryPlusSize = EntrySize + 4 + fattrSize + 4 + 4
)

// ReadDirArgs is READDIR3args (RFC 1813 §3.3.16).
type ReadDirArgs struct {
	Dir        FH
	Cookie     uint64
	CookieVerf [CookieVerfSize]byte
	Count      uint32 // bytes of READDIR3resok
}

// Encode implements Message.
func (a *ReadDirArgs) Encode(e *xdr.Encoder) {
	e.Opaque(a.Dir)
	e.Uint64(a.Cookie)
	e.Fixed(a.CookieVerf[:])
	e.Uint32(a.Count)
}

// Decode implements Message.
func (a *ReadDirArgs) Decode(d *xdr.Decoder) {
	*a = ReadDirArgs{Dir: decodeFH(d), Cookie: d.Uint64()}
	copy(a.CookieVerf[:], d.Fixed(CookieVerfSize))
	a.Count = d.Uint32()
}

// ReadDirPlusArgs is READDIRPLUS3args (RFC 1813 §3.3.17).
type ReadDirPlusArgs struct {
	Dir        FH
	Cookie     uint64
	CookieVerf [CookieVerfSize]byte
	DirCount   uint32 // bytes of the entries without attributes and handles
	MaxCount   uint32 // bytes of READDIRPLUS3resok
}

// Encode implements Message.
func (a *ReadDirPlusArgs) Encode(e *xdr.Encoder) {
	(&ReadDirArgs{a.Dir, a.Cookie, a.CookieVerf, a.DirCount}).Encode(e)
	e.Uint32(a.MaxCount)
}

// Decode implements Message.
func (a *ReadDirPlusArgs) Decode(d *xdr.Decoder) {
	*a = ReadDirPlusArgs{Dir: decodeFH(d), Cookie: d.Uint64()}
	copy(a.CookieVerf[:], d.Fixed(CookieVerfSize))
	a.DirCount = d.Uint32()
	a.MaxCount = d.Uint32()
}

// Entry is entry3 or, with attributes and handle, entryplus3 (RFC 1813 §3.3.16, §3.3.17).
type Entry struct {
	FileID uint64
	Name   string
	Cookie uint64
	Attr   *Fattr // READDIRPLUS only
	Object FH     // READDIRPLUS only
}

// ReadDirRes is READDIR3res (RFC 1813 §3.3.16).
type ReadDirRes struct {
	Status
	Dir        *Fattr
	CookieVerf [CookieVerfSize]byte
	Entries    []Entry
	EOF        bool
}

// Encode implements Message.
func (r *ReadDirRes) Encode(e *xdr.Encoder) { (*ReadDirPlusRes)(r).encode(e, false) }

// Decode implements Message.
func (r *ReadDirRes) Decode(d *xdr.Decoder) { (*ReadDirPlusRes)(r).decode(d, false) }

// ReadDirPlusRes is READDIRPLUS3res (RFC 1813 §3.3.17).
type ReadDirPlusRes ReadDirRes

// Encode implements Message.
func (r *ReadDirPlusRes) Encode(e *xdr.Encoder) { r.encode(e, true) }

func (r *ReadDirPlusRes) encode(e *xdr.Encoder, plus bool) {
	if !encodeHead(e, r.Status, r.Dir) {
		return
	}
	e.Fixed(r.CookieVerf[:])
	for i := range r.Entries {
		n := &r.Entries[i]
		e.Bool(true) // another entry follows
		e.Uint64(n.FileID)
		e.String(n.Name)
		e.Uint64(n.Cookie)
		if plus {
			encodePostOp(e, n.Attr)
			encodePostOpFH(e, n.Object)
		}
	}
	e.Bool(false)
	e.Bool(r.EOF)
}

// Decode implements Message.
func (r *ReadDirPlusRes) Decode(d *xdr.Decoder) { r.decode(d, true) }

func (r *ReadDirPlusRes) decode(d *xdr.Decoder, plus bool) {
	*r = ReadDirPlusRes{Status: Status(d.Uint32()), Dir: decodePostOp(d)}
	if r.Status != OK {
		return
	}
	copy(r.CookieVerf[:], d.Fixed(CookieVerfSize))
	for d.Bool() {
		n := Entry{FileID: d.Uint64(), Name: d.String(nameLimit), Cookie: d.Uint64()}
		if plus {
			n.Attr = decodePostOp(d)
			n.Object = decodePostOpFH(d)
		}
		r.Entries = append(r.Entries, n)
	}
	r.EOF = d.Bool()
}
