package fsop

import (
	"math"

	"bfsd/internal/base/msgpack"
)

// The hot operations, nearly all of a load, and their results are encoded and decoded by hand:
// without reflection that takes a tenth of the time. The encoding is go-msgpack's, byte for byte;
// tests verify this for every kind and for random values. Input that these decoders do not
// recognize falls back to go-msgpack.

// appendHotOp appends an operation's arguments; false if they are not of a hot kind.
func appendHotOp(b []byte, args Args) ([]byte, bool) {
	switch a := args.(type) {
	case *GetAttr:
		return appendHandle(append(b, 0x91), a.Object), true
	case *Lookup:
		return msgpack.AppendStr(appendHandle(append(b, 0x92), a.Dir), a.Name), true
	case *Access:
		return msgpack.AppendUint(appendHandle(append(b, 0x92), a.Object), uint64(a.Mask)), true
	case *Read:
		b = msgpack.AppendUint(appendHandle(append(b, 0x93), a.Object), a.Offset)
		return msgpack.AppendUint(b, uint64(a.Count)), true
	case *Write:
		b = msgpack.AppendUint(appendHandle(append(b, 0x93), a.Object), a.Offset)
		return msgpack.AppendRaw(b, a.Data), true
	case *SetAttr:
		b = appendSetAttrs(appendHandle(append(b, 0x93), a.Object), &a.Set)
		if a.Guard == nil {
			return append(b, msgpack.Nil), true
		}
		return msgpack.AppendInt(b, int64(*a.Guard)), true
	case *Create:
		b = msgpack.AppendStr(appendHandle(append(b, 0x95), a.Dir), a.Name)
		b = appendSetAttrs(msgpack.AppendUint(b, uint64(a.How)), &a.Set)
		return msgpack.AppendUint(b, a.Verf), true
	case *Mkdir:
		b = msgpack.AppendStr(appendHandle(append(b, 0x93), a.Dir), a.Name)
		return appendSetAttrs(b, &a.Set), true
	case *Remove:
		return msgpack.AppendStr(appendHandle(append(b, 0x92), a.Dir), a.Name), true
	}
	return b, false
}

// hotOp decodes what appendHotOp appended.
func (c *cursor) hotOp(args Args) bool {
	switch a := args.(type) {
	case *GetAttr:
		c.FixArray(1)
		a.Object = c.handle()
	case *Lookup:
		c.FixArray(2)
		a.Dir, a.Name = c.handle(), c.str()
	case *Access:
		c.FixArray(2)
		a.Object, a.Mask = c.handle(), c.Uint32()
	case *Read:
		c.FixArray(3)
		a.Object, a.Offset, a.Count = c.handle(), c.Uint64(), c.Uint32()
	case *Write:
		c.FixArray(3)
		a.Object, a.Offset, a.Data = c.handle(), c.Uint64(), c.data()
	case *SetAttr:
		c.FixArray(3)
		a.Object = c.handle()
		c.setAttrsInto(&a.Set)
		if !c.SkipNil() {
			a.Guard = new(Time(c.Int64()))
		}
	case *Create:
		c.FixArray(5)
		a.Dir, a.Name = c.handle(), c.str()
		a.How = CreateHow(c.UintUpTo(math.MaxUint8))
		c.setAttrsInto(&a.Set)
		a.Verf = c.Uint64()
	case *Mkdir:
		c.FixArray(3)
		a.Dir, a.Name = c.handle(), c.str()
		c.setAttrsInto(&a.Set)
	case *Remove:
		c.FixArray(2)
		a.Dir, a.Name = c.handle(), c.str()
	default:
		return false
	}
	return c.done()
}

// AppendEnvelope appends the encoding of everything that precedes an operation's arguments.
func AppendEnvelope(b []byte, op *Op) []byte {
	b = append(b, 0x95, byte(op.Args.Kind()), 0x93) // a kind is less than 128
	b = msgpack.AppendUint(msgpack.AppendUint(b, uint64(op.Cred.UID)), uint64(op.Cred.GID))
	if op.Cred.GIDs == nil {
		b = append(b, msgpack.Nil)
	} else {
		b = msgpack.AppendArray(b, len(op.Cred.GIDs))
	}
	for _, gid := range op.Cred.GIDs {
		b = msgpack.AppendUint(b, uint64(gid))
	}
	b = msgpack.AppendUint(msgpack.AppendStr(b, op.Machine), uint64(op.Caller))
	return msgpack.AppendUint(b, uint64(op.XID))
}

// envelope decodes what AppendEnvelope appended.
func (c *cursor) envelope(env *envelope) bool {
	c.FixArray(5)
	env.Kind = Kind(c.UintUpTo(math.MaxUint8))
	c.FixArray(3)
	env.Cred.UID, env.Cred.GID = c.Uint32(), c.Uint32()
	if n := c.Byte(); n != msgpack.Nil {
		if n&^0x0f != 0x90 {
			return false // more groups than AUTH_SYS allows, or not our encoding
		}
		env.Cred.GIDs = make([]uint32, n&0x0f)
		for i := range env.Cred.GIDs {
			env.Cred.GIDs[i] = c.Uint32()
		}
	}
	env.Machine, env.Caller, env.XID = c.str(), c.Uint32(), c.Uint32()
	return c.Err() == nil
}

// appendHotResult appends a result; false if it is not of a hot kind.
func appendHotResult(b []byte, r Result) ([]byte, bool) {
	switch r := r.(type) {
	case *GetAttrResult:
		return appendAttr(msgpack.AppendUint(append(b, 0x92), uint64(r.Status)), &r.Attr), true
	case *LookupResult:
		b = appendHandle(msgpack.AppendUint(append(b, 0x94), uint64(r.Status)), r.Object)
		return appendAttr(appendAttr(b, r.Attr), r.Dir), true
	case *AccessResult:
		b = appendAttr(msgpack.AppendUint(append(b, 0x93), uint64(r.Status)), r.Attr)
		return msgpack.AppendUint(b, uint64(r.Granted)), true
	case *ReadResult:
		return msgpack.AppendRaw(appendReadHead(b, r), r.Data), true
	case *WriteResult:
		b = appendWcc(msgpack.AppendUint(append(b, 0x93), uint64(r.Status)), &r.Wcc)
		return msgpack.AppendUint(b, uint64(r.Count)), true
	case *CreateResult:
		b = appendHandle(msgpack.AppendUint(append(b, 0x94), uint64(r.Status)), r.Object)
		return appendWcc(appendAttr(b, r.Attr), &r.Dir), true
	case *SetAttrResult:
		return appendWcc(msgpack.AppendUint(append(b, 0x92), uint64(r.Status)), &r.Wcc), true
	case *RemoveResult:
		return appendWcc(msgpack.AppendUint(append(b, 0x92), uint64(r.Status)), &r.Dir), true
	case *ReadDirResult:
		return appendReadDir(b, r), true
	}
	return b, false
}

// appendReadHead appends the encoding of r up to its data.
func appendReadHead(b []byte, r *ReadResult) []byte {
	return msgpack.AppendBool(appendAttr(msgpack.AppendUint(append(b, 0x94), uint64(r.Status)), r.Attr), r.EOF)
}

func appendReadDir(b []byte, r *ReadDirResult) []byte {
	b = msgpack.AppendUint(appendAttr(msgpack.AppendUint(append(b, 0x95), uint64(r.Status)), r.Dir), r.Verf)
	b = msgpack.AppendBool(b, r.EOF)
	if r.Entries == nil {
		return append(b, msgpack.Nil)
	}
	b = msgpack.AppendArray(b, len(r.Entries))
	for i := range r.Entries {
		e := &r.Entries[i]
		b = msgpack.AppendUint(msgpack.AppendStr(append(b, 0x95), e.Name), e.Cookie)
		b = appendAttr(msgpack.AppendUint(msgpack.AppendUint(b, e.Ino), e.Gen), e.Attr)
	}
	return b
}

// hotResult decodes what appendHotResult appended.
func (c *cursor) hotResult(res Result) bool {
	switch r := res.(type) {
	case *GetAttrResult:
		c.FixArray(2)
		r.Status = c.status()
		c.attrInto(&r.Attr)
	case *LookupResult:
		c.FixArray(4)
		r.Status, r.Object, r.Attr, r.Dir = c.status(), c.handle(), c.attr(), c.attr()
	case *AccessResult:
		c.FixArray(3)
		r.Status, r.Attr, r.Granted = c.status(), c.attr(), c.Uint32()
	case *ReadResult:
		c.FixArray(4)
		r.Status, r.Attr, r.EOF, r.Data = c.status(), c.attr(), c.Bool(), c.data()
	case *WriteResult:
		c.FixArray(3)
		r.Status, r.Wcc, r.Count = c.status(), c.wcc(), c.Uint32()
	case *CreateResult:
		c.FixArray(4)
		r.Status, r.Object, r.Attr, r.Dir = c.status(), c.handle(), c.attr(), c.wcc()
	case *SetAttrResult:
		c.FixArray(2)
		r.Status, r.Wcc = c.status(), c.wcc()
	case *RemoveResult:
		c.FixArray(2)
		r.Status, r.Dir = c.status(), c.wcc()
	case *ReadDirResult:
		c.FixArray(5)
		r.Status, r.Dir, r.Verf, r.EOF, r.Entries = c.status(), c.attr(), c.Uint64(), c.Bool(), c.entries()
	default:
		return false
	}
	return c.done()
}

func appendHandle(b []byte, h Handle) []byte {
	return msgpack.AppendUint(msgpack.AppendUint(append(b, 0x92), h.Ino), h.Gen)
}

func appendAttr(b []byte, a *Attr) []byte {
	if a == nil {
		return append(b, msgpack.Nil)
	}
	b = append(b, 0x9e) // fourteen fields
	for _, u := range [...]uint64{
		uint64(a.Type), uint64(a.Mode), uint64(a.Nlink), uint64(a.UID), uint64(a.GID), a.Size, a.Used,
		uint64(a.Major), uint64(a.Minor), a.Ino, a.Gen,
	} {
		b = msgpack.AppendUint(b, u)
	}
	return msgpack.AppendInt(msgpack.AppendInt(msgpack.AppendInt(b, int64(a.Atime)), int64(a.Mtime)), int64(a.Ctime))
}

func appendSetAttrs(b []byte, s *SetAttrs) []byte {
	b = appendOptional(append(b, 0x96), s.Mode)
	b = appendOptional(b, s.UID)
	b = appendOptional(b, s.GID)
	b = appendOptional(b, s.Size)
	return appendSetTime(appendSetTime(b, s.Atime), s.Mtime)
}

func appendOptional[N uint32 | uint64](b []byte, n *N) []byte {
	if n == nil {
		return append(b, msgpack.Nil)
	}
	return msgpack.AppendUint(b, uint64(*n))
}

func appendSetTime(b []byte, t SetTime) []byte {
	return msgpack.AppendInt(msgpack.AppendUint(append(b, 0x92), uint64(t.How)), int64(t.Time))
}

func appendWcc(b []byte, w *Wcc) []byte {
	b = append(b, 0x92)
	if p := w.Before; p == nil {
		b = append(b, msgpack.Nil)
	} else {
		b = msgpack.AppendInt(msgpack.AppendInt(msgpack.AppendUint(append(b, 0x93), p.Size), int64(p.Mtime)), int64(p.Ctime))
	}
	return appendAttr(b, w.After)
}
