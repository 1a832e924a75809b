package fsstate

import (
	"encoding/binary"
	"slices"

	"bfsd/internal/tree"
)

// A Copy (copy.go) of a part of the file system stays up to date because each operation says which pairs of names and
// attributes it changed. File contents are not among them.

// effects collects the changes of one operation.
type effects struct {
	pairs []tree.Key // changed, in order; an inode's key without a value: everything of it is gone
	rules bool       // it changed how queries are answered, such as the export policy
	buf   []byte
}

// note records that a pair has changed, or is about to.
func (fs *FS) note(k tree.Key) { fs.effects.pairs = append(fs.effects.pairs, k) }

// Effects returns what the last operation changed of what a query can show. names tells whether it changed names or
// attributes; rules that a Copy cannot follow it. If describe is set, description has the changes for Copy.Apply; it is
// valid until the next call, and never nil.
func (fs *FS) Effects(describe bool) (names, rules bool, description []byte) {
	e := &fs.effects
	names, rules = len(e.pairs) > 0, e.rules
	e.rules = false
	if !describe {
		return names, rules, nil
	}
	e.buf = append(e.buf[:0], effectsFormat)
	for i, k := range e.pairs {
		if !slices.Contains(e.pairs[:i], k) {
			e.buf = appendFact(e.buf, fs.tree.Reader(), k)
		}
	}
	return names, rules, e.buf
}

// effectsFormat begins a list of facts. Each is a key (16 bytes), the length of its value (2 bytes, big-endian), and the
// value. Instead of a length, factGone says that there is no such pair.
const (
	effectsFormat = 1
	factHead      = tree.KeyLen + 2
	factGone      = 1<<16 - 1
)

func appendFact(b []byte, r tree.Reader, k tree.Key) []byte {
	b = k.Append(b)
	value, ok := r.Get(k)
	if !ok {
		return binary.BigEndian.AppendUint16(b, factGone)
	}
	return append(binary.BigEndian.AppendUint16(b, uint16(len(value))), value...)
}

// facts calls yield for each fact, with a nil value for a pair that is gone. It returns false if b is malformed.
func facts(b []byte, yield func(k tree.Key, value []byte)) bool {
	if len(b) == 0 || b[0] != effectsFormat {
		return false
	}
	for b = b[1:]; len(b) > 0; {
		if len(b) < factHead {
			return false
		}
		k, size := tree.ParseKey(b), int(binary.BigEndian.Uint16(b[tree.KeyLen:]))
		if b = b[factHead:]; size == factGone {
			yield(k, nil)
			continue
		}
		if size > min(len(b), tree.ValueMax) {
			return false
		}
		yield(k, b[:size:size])
		b = b[size:]
	}
	return true
}
