package xdr

import (
	"encoding/binary"
	"slices"
)

// Encoder appends XDR items to a buffer. OpaqueRef includes large opaque data by reference; the encoding then has several pieces,
// which Pieces returns for a vectored write. The zero value is ready for use.
type Encoder struct {
	buf    []byte
	refs   []ref
	refLen int // bytes in refs
}

// ref is data included by reference, placed just before buf[at].
type ref struct {
	at   int
	data []byte
}

// NewEncoder returns an encoder that appends to buf.
func NewEncoder(buf []byte) *Encoder { return &Encoder{buf: buf} }

// Reset discards the encoding and makes the encoder append to buf.
func (e *Encoder) Reset(buf []byte) {
	clear(e.refs)
	e.buf, e.refs, e.refLen = buf, e.refs[:0], 0
}

// Len returns the length of the encoding in bytes, referenced data included.
func (e *Encoder) Len() int { return len(e.buf) + e.refLen }

// Truncate cuts the encoding to its first n bytes, which must not end inside referenced data.
func (e *Encoder) Truncate(n int) {
	for i := len(e.refs) - 1; i >= 0; i-- {
		r := e.refs[i]
		if r.at+e.refLen-len(r.data) < n {
			break
		}
		e.refLen -= len(r.data)
		e.refs[i], e.refs = ref{}, e.refs[:i]
	}
	n -= e.refLen
	if n > len(e.buf) || len(e.refs) > 0 && n < e.refs[len(e.refs)-1].at {
		panic("xdr: truncation into a referenced piece")
	}
	e.buf = e.buf[:n]
}

// Bytes returns the encoding in one piece. It copies only if there was an OpaqueRef.
func (e *Encoder) Bytes() []byte {
	if len(e.refs) == 0 {
		return e.buf
	}
	return slices.Concat(e.Pieces(nil)...)
}

// Pieces appends the pieces of the encoding to dst, in order.
func (e *Encoder) Pieces(dst [][]byte) [][]byte {
	from := 0
	for _, r := range e.refs {
		if r.at > from {
			dst = append(dst, e.buf[from:r.at])
		}
		dst = append(dst, r.data)
		from = r.at
	}
	if from < len(e.buf) {
		dst = append(dst, e.buf[from:])
	}
	return dst
}

// Uint32 encodes an unsigned integer (RFC 4506 §4.2).
func (e *Encoder) Uint32(v uint32) { e.buf = binary.BigEndian.AppendUint32(e.buf, v) }

// PutUint32 overwrites the integer at byte offset at, which must precede any OpaqueRef.
func (e *Encoder) PutUint32(at int, v uint32) { binary.BigEndian.PutUint32(e.buf[at:], v) }

// Uint64 encodes an unsigned hyper integer (RFC 4506 §4.5).
func (e *Encoder) Uint64(v uint64) { e.buf = binary.BigEndian.AppendUint64(e.buf, v) }

// Bool encodes a boolean (RFC 4506 §4.4).
func (e *Encoder) Bool(v bool) {
	if v {
		e.Uint32(1)
		return
	}
	e.Uint32(0)
}

// Fixed encodes fixed-length opaque data (RFC 4506 §4.9).
func (e *Encoder) Fixed(b []byte) {
	e.buf = append(e.buf, b...)
	e.pad(len(b))
}

// Opaque encodes variable-length opaque data (RFC 4506 §4.10) and copies it.
func (e *Encoder) Opaque(b []byte) {
	e.Uint32(uint32(len(b)))
	e.Fixed(b)
}

// OpaqueRef encodes variable-length opaque data without copying it: b must not change while the encoding is in use.
func (e *Encoder) OpaqueRef(b []byte) {
	e.Uint32(uint32(len(b)))
	if len(b) == 0 {
		return
	}
	e.refs = append(e.refs, ref{at: len(e.buf), data: b})
	e.refLen += len(b)
	e.pad(len(b))
}

// String encodes a string (RFC 4506 §4.11).
func (e *Encoder) String(s string) {
	e.Uint32(uint32(len(s)))
	e.buf = append(e.buf, s...)
	e.pad(len(s))
}

func (e *Encoder) pad(n int) {
	var zero [3]byte
	e.buf = append(e.buf, zero[:padding(n)]...)
}
