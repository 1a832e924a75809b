package msgpack

import (
	"encoding/binary"
	"math"
)

// Markers, the first bytes of values.
const (
	Nil      = 0xc0
	FixArray = 0x90 // 1001xxxx: up to 15 elements

	mpFalse, mpTrue                       = 0xc2, 0xc3
	mpBin8, mpBin16, mpBin32              = 0xc4, 0xc5, 0xc6
	mpUint8, mpUint16, mpUint32, mpUint64 = 0xcc, 0xcd, 0xce, 0xcf
	mpInt8, mpInt16, mpInt32, mpInt64     = 0xd0, 0xd1, 0xd2, 0xd3
	mpFixStr, mpStr16, mpStr32            = 0xa0, 0xda, 0xdb
	mpArray16, mpArray32                  = 0xdc, 0xdd
)

// AppendUint appends an unsigned integer in its shortest form.
func AppendUint(b []byte, n uint64) []byte {
	switch {
	case n < 1<<7:
		return append(b, byte(n))
	case n < 1<<8:
		return append(b, mpUint8, byte(n))
	case n < 1<<16:
		return binary.BigEndian.AppendUint16(append(b, mpUint16), uint16(n))
	case n < 1<<32:
		return binary.BigEndian.AppendUint32(append(b, mpUint32), uint32(n))
	}
	return binary.BigEndian.AppendUint64(append(b, mpUint64), n)
}

// AppendInt appends a signed integer in its shortest signed form.
func AppendInt(b []byte, i int64) []byte {
	switch {
	case i >= -32 && i <= math.MaxInt8:
		return append(b, byte(i))
	case i == int64(int8(i)):
		return append(b, mpInt8, byte(i))
	case i == int64(int16(i)):
		return binary.BigEndian.AppendUint16(append(b, mpInt16), uint16(i))
	case i == int64(int32(i)):
		return binary.BigEndian.AppendUint32(append(b, mpInt32), uint32(i))
	}
	return binary.BigEndian.AppendUint64(append(b, mpInt64), uint64(i))
}

// AppendBool appends a boolean.
func AppendBool(b []byte, v bool) []byte {
	if v {
		return append(b, mpTrue)
	}
	return append(b, mpFalse)
}

// AppendArray appends the header of an array of n elements, 0 ≤ n < 2³².
func AppendArray(b []byte, n int) []byte {
	switch {
	case n < 16:
		return append(b, FixArray|byte(n))
	case n < 1<<16:
		return binary.BigEndian.AppendUint16(append(b, mpArray16), uint16(n))
	}
	return binary.BigEndian.AppendUint32(append(b, mpArray32), uint32(n))
}

// AppendBin appends a byte string as bin, or nil if v is nil.
func AppendBin(b, v []byte) []byte {
	if v == nil {
		return append(b, Nil)
	}
	return append(AppendBinHeader(b, len(v)), v...)
}

// AppendBinHeader appends the header of a bin of n bytes, 0 ≤ n < 2³².
func AppendBinHeader(b []byte, n int) []byte {
	switch {
	case n < 1<<8:
		return append(b, mpBin8, byte(n))
	case n < 1<<16:
		return binary.BigEndian.AppendUint16(append(b, mpBin16), uint16(n))
	}
	return binary.BigEndian.AppendUint32(append(b, mpBin32), uint32(n))
}

// AppendStr appends a string as raw.
func AppendStr(b []byte, s string) []byte { return append(AppendRawHeader(b, len(s)), s...) }

// AppendRaw appends a byte string as raw, or nil if data is nil.
func AppendRaw(b, data []byte) []byte {
	if data == nil {
		return append(b, Nil)
	}
	return append(AppendRawHeader(b, len(data)), data...)
}

// AppendRawHeader appends the header of a raw of n bytes, 0 ≤ n < 2³².
func AppendRawHeader(b []byte, n int) []byte {
	switch {
	case n < 32:
		return append(b, mpFixStr|byte(n))
	case n < 1<<16:
		return binary.BigEndian.AppendUint16(append(b, mpStr16), uint16(n))
	}
	return binary.BigEndian.AppendUint32(append(b, mpStr32), uint32(n))
}
