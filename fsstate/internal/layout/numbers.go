package layout

import (
	"encoding/binary"

	"bfsd/internal/base/tree"
)

// AppendNumbers appends a record that consists of big-endian numbers.
func AppendNumbers(b []byte, fields ...*uint64) []byte {
	for _, p := range fields {
		b = binary.BigEndian.AppendUint64(b, *p)
	}
	return b
}

// ParseNumbers reads what AppendNumbers has made. It ignores a record of another length.
func ParseNumbers(b []byte, fields ...*uint64) bool {
	if len(b) != 8*len(fields) {
		return false
	}
	for i, p := range fields {
		*p = binary.BigEndian.Uint64(b[8*i:])
	}
	return true
}

// GetNumbers is ParseNumbers for the value at a key.
func GetNumbers(r tree.Reader, k tree.Key, fields ...*uint64) bool {
	b, _ := r.Get(k)
	return ParseNumbers(b, fields...)
}
