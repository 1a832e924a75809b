package fsop

import (
	"math"

	"bfsd/internal/base/msgpack"
)

// cursor reads the encodings that this package writes. Anything else is an error, after which the
// caller falls back to go-msgpack.
type cursor struct{ msgpack.Cursor }

func newCursor(b []byte) cursor { return cursor{msgpack.Strict(b)} }

// done reports whether the whole input was read and valid.
func (c *cursor) done() bool { return c.Err() == nil && len(c.Rest()) == 0 }

func (c *cursor) status() Status { return Status(c.UintUpTo(math.MaxUint8)) }

func (c *cursor) str() string { return string(c.Raw()) }

func (c *cursor) data() []byte {
	if c.SkipNil() {
		return nil
	}
	return c.Raw()
}

func (c *cursor) handle() Handle {
	c.FixArray(2)
	return Handle{Ino: c.Uint64(), Gen: c.Uint64()}
}

func (c *cursor) attr() *Attr {
	if c.SkipNil() {
		return nil
	}
	a := new(Attr)
	c.attrInto(a)
	return a
}

func (c *cursor) attrInto(a *Attr) {
	c.FixArray(14)
	*a = Attr{
		Type: FileType(c.UintUpTo(math.MaxUint8)), Mode: c.Uint32(), Nlink: c.Uint32(), UID: c.Uint32(), GID: c.Uint32(),
		Size: c.Uint64(), Used: c.Uint64(), Major: c.Uint32(), Minor: c.Uint32(), Ino: c.Uint64(), Gen: c.Uint64(),
		Atime: Time(c.Int64()), Mtime: Time(c.Int64()), Ctime: Time(c.Int64()),
	}
}

// setAttrsInto leaves the rights alone, which are encoded apart.
func (c *cursor) setAttrsInto(s *SetAttrs) {
	c.FixArray(6)
	s.Mode = optional[uint32](c)
	s.UID = optional[uint32](c)
	s.GID = optional[uint32](c)
	s.Size = optional[uint64](c)
	s.Atime, s.Mtime = c.setTime(), c.setTime()
}

func optional[N uint32 | uint64](c *cursor) *N {
	if c.SkipNil() {
		return nil
	}
	return new(N(c.UintUpTo(uint64(^N(0)))))
}

func (c *cursor) setTime() SetTime {
	c.FixArray(2)
	return SetTime{How: TimeHow(c.UintUpTo(math.MaxUint8)), Time: Time(c.Int64())}
}

func (c *cursor) wcc() Wcc {
	var w Wcc
	c.FixArray(2)
	if !c.SkipNil() {
		c.FixArray(3)
		w.Before = &PreAttr{Size: c.Uint64(), Mtime: Time(c.Int64()), Ctime: Time(c.Int64())}
	}
	w.After = c.attr()
	return w
}

// entries reads a listing. An entry takes at least six bytes, which bounds the allocation for a
// claimed length.
func (c *cursor) entries() []DirEntry {
	n, present := c.Array(len(c.Rest()) / 6)
	if !present {
		return nil
	}
	es := make([]DirEntry, n)
	for i := range es {
		c.FixArray(5)
		es[i] = DirEntry{Name: c.str(), Cookie: c.Uint64(), Ino: c.Uint64(), Gen: c.Uint64(), Attr: c.attr()}
	}
	return es
}
