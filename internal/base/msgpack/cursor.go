package msgpack

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
)

// ErrTruncated reports that the input ends inside a value.
var ErrTruncated = errors.New("truncated")

var errMarker = errors.New("unexpected msgpack type")

// markerError is a marker of the wrong type. Making one does not allocate.
type markerError byte

func (m markerError) Error() string { return fmt.Sprintf("%v %#x", errMarker, byte(m)) }

// Cursor reads untrusted input. The first error sticks: no input is left after it, and all values
// read as zero, so a caller checks once, at the end. Byte strings alias the input.
type Cursor struct {
	b         []byte
	err       error
	nilIsZero bool
}

// Strict returns a cursor at the start of b for which nil is neither a number nor a boolean.
func Strict(b []byte) Cursor { return Cursor{b: b} }

// Lenient returns a cursor at the start of b that reads nil as an unsigned 0 or as false, as
// go-msgpack does.
func Lenient(b []byte) Cursor { return Cursor{b: b, nilIsZero: true} }

// Rest returns the unread input.
func (c *Cursor) Rest() []byte { return c.b }

// Err returns the first error.
func (c *Cursor) Err() error { return c.err }

// Done returns the first error, or one for trailing bytes.
func (c *Cursor) Done() error {
	if c.err == nil && len(c.b) > 0 {
		return fmt.Errorf("%d bytes after the message", len(c.b))
	}
	return c.err
}

// Fail ends the input with err, which must not be nil. An earlier error stays.
func (c *Cursor) Fail(err error) {
	if c.err == nil {
		c.err = err
	}
	c.b = nil
}

// take removes n bytes.
func (c *Cursor) take(n uint64) []byte {
	if n > uint64(len(c.b)) {
		c.Fail(ErrTruncated)
		return nil
	}
	v := c.b[:n:n]
	c.b = c.b[n:]
	return v
}

// number reads a big-endian number of at most 8 bytes.
func (c *Cursor) number(width uint64) (n uint64) {
	for _, b := range c.take(width) {
		n = n<<8 | uint64(b)
	}
	return n
}

// Byte reads a marker. After an error that is Nil.
func (c *Cursor) Byte() (m byte) {
	if len(c.b) == 0 {
		c.Fail(ErrTruncated)
		return Nil
	}
	m, c.b = c.b[0], c.b[1:]
	return m
}

// SkipNil reads a nil, if that is what comes next.
func (c *Cursor) SkipNil() bool {
	if len(c.b) == 0 || c.b[0] != Nil {
		return false
	}
	c.b = c.b[1:]
	return true
}

// UintUpTo reads an unsigned integer of any width, at most limit.
func (c *Cursor) UintUpTo(limit uint64) uint64 {
	var n uint64
	switch m := c.Byte(); {
	case m <= math.MaxInt8:
		n = uint64(m)
	case m == mpUint64:
		if b := c.take(8); b != nil {
			n = binary.BigEndian.Uint64(b)
		}
	case m >= mpUint8 && m <= mpUint32:
		n = c.number(1 << (m - mpUint8))
	case m != Nil || !c.nilIsZero:
		c.Fail(markerError(m))
	}
	if n > limit {
		c.Fail(fmt.Errorf("number %d exceeds %d", n, limit))
		return 0
	}
	return n
}

// Uint32 reads an unsigned integer that fits 32 bits.
func (c *Cursor) Uint32() uint32 { return uint32(c.UintUpTo(math.MaxUint32)) }

// Uint64 reads an unsigned integer.
func (c *Cursor) Uint64() uint64 { return c.UintUpTo(math.MaxUint64) }

// Int64 reads an integer in one of the signed forms.
func (c *Cursor) Int64() int64 {
	switch m := c.Byte(); {
	case int8(m) >= -32:
		return int64(int8(m))
	case m == mpInt64:
		return int64(c.number(8))
	case m == mpInt32:
		return int64(int32(c.number(4)))
	case m == mpInt16:
		return int64(int16(c.number(2)))
	case m == mpInt8:
		return int64(int8(c.number(1)))
	default:
		c.Fail(markerError(m))
		return 0
	}
}

// Bool reads a boolean.
func (c *Cursor) Bool() bool {
	m := c.Byte()
	if m|1 != mpTrue && (m != Nil || !c.nilIsZero) { // mpFalse|1 is mpTrue; this form inlines
		c.Fail(markerError(m))
	}
	return m == mpTrue
}

// Bin reads a byte string without copying it; nil for nil or after an error.
func (c *Cursor) Bin() []byte {
	switch m := c.Byte(); m {
	case Nil:
	case mpBin8, mpBin16, mpBin32:
		return c.take(c.number(1 << (m - mpBin8)))
	default:
		c.Fail(markerError(m))
	}
	return nil
}

// Raw reads a byte string in the older form, without copying it. Nil is an error.
func (c *Cursor) Raw() []byte {
	switch m := c.Byte(); {
	case m&^0x1f == mpFixStr:
		return c.take(uint64(m & 0x1f))
	case m == mpStr16, m == mpStr32:
		return c.take(c.number(2 << (m - mpStr16)))
	default:
		c.Fail(markerError(m))
		return nil
	}
}

// Array reads the header of an array of at most limit elements; present is false for nil.
func (c *Cursor) Array(limit int) (n int, present bool) {
	m := c.Byte()
	switch {
	case m == Nil:
		return 0, false
	case m&0xf0 == FixArray:
		n = int(m & 0x0f)
	case m == mpArray16:
		n = int(c.number(2))
	case m == mpArray32:
		n = int(c.number(4))
	default:
		c.Fail(markerError(m))
	}
	if n > limit || n > len(c.b) {
		c.Fail(fmt.Errorf("array of %d elements in %d bytes, at most %d are allowed", n, len(c.b), limit))
		return 0, false
	}
	return n, c.err == nil
}

// FixArray reads the one-byte header of an array of exactly n elements, n < 16.
func (c *Cursor) FixArray(n byte) {
	if c.Byte() != FixArray|n {
		c.Fail(errMarker)
	}
}
