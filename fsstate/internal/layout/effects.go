package layout

import (
	"encoding/binary"
	"slices"

	"bfsd/internal/base/tree"
)

// A Cache (fsstate/cache.go) of a part of the file system stays up to date because each operation
// says which pairs of names and attributes it changed. File contents are not among them.

// Effects collects the changes of one operation.
type Effects struct {
	pairs []tree.Key // changed, in order; an inode's key without a value: everything of it is gone
	made  []uint64   // the inodes among them that are new
	notes []byte     // facts that follow the pairs (notes.go)
	rules bool       // it changed how queries are answered, such as the export policy
	buf   []byte

	derived []uint64 // the changed objects that are no inodes (derived.go)
}

// Note records that a pair has changed, or is about to.
func (e *Effects) Note(k tree.Key) { e.pairs = append(e.pairs, k) }

// Made records that an inode is new.
func (e *Effects) Made(ino uint64) { e.made = append(e.made, ino) }

// Derive records that a derived object has changed.
func (e *Effects) Derive(object uint64) { e.derived = append(e.derived, object) }

// Within records an inode's export root.
func (e *Effects) Within(ino, region uint64) { e.notes = AppendRegion(e.notes, ino, region) }

// Reset begins an operation. An Invalidate counts until Take reports it.
func (e *Effects) Reset() {
	e.pairs, e.made, e.notes, e.derived = e.pairs[:0], e.made[:0], e.notes[:0], e.derived[:0]
}

// Inodes is fsstate's FS.Changed.
func (e *Effects) Inodes(to []uint64) (inos []uint64, made int) {
	to = append(to, e.derived...)
	for i, k := range e.pairs {
		repeated := i > 0 && k.Hi == e.pairs[i-1].Hi
		if !repeated && !slices.Contains(e.made, k.Hi) {
			to = append(to, k.Hi)
		}
	}
	return append(to, e.made...), len(e.made)
}

// Invalidate records a change after which caches must begin anew.
func (e *Effects) Invalidate() { e.rules = true }

// Escalate replaces the recorded changes, if there are any, by one after which caches must begin
// anew.
func (e *Effects) Escalate() {
	if len(e.pairs) > 0 {
		e.pairs, e.rules = e.pairs[:0], true
	}
}

// Take is fsstate's FS.Effects. r reads the state after the operation.
func (e *Effects) Take(r tree.Reader, describe bool) (names, rules bool, description []byte) {
	names, rules = len(e.pairs)+len(e.derived) > 0, e.rules
	e.rules = false
	if !describe {
		return names, rules, nil
	}
	e.buf = append(e.buf[:0], EffectsFormat)
	for i, k := range e.pairs {
		if !slices.Contains(e.pairs[:i], k) {
			e.buf = AppendFact(e.buf, r, k)
		}
	}
	e.buf = append(e.buf, e.notes...)
	return names, rules, e.buf
}

// EffectsFormat begins a list of facts. Each is a key (16 bytes), the length of its value (2 bytes,
// big-endian), and the value. Instead of a length, factGone says that there is no such pair.
const (
	EffectsFormat = 1
	FactHead      = tree.KeyLen + 2
	factGone      = 1<<16 - 1
)

// AppendFact appends what a tree has at a key, or that it has nothing there.
func AppendFact(b []byte, r tree.Reader, k tree.Key) []byte {
	value, ok := r.Get(k)
	if !ok {
		return binary.BigEndian.AppendUint16(k.Append(b), factGone)
	}
	return AppendNote(b, k, value)
}

// Facts calls yield for each fact, with a nil value for a pair that is gone. It returns false if b
// is malformed.
func Facts(b []byte, yield func(k tree.Key, value []byte)) bool {
	if len(b) == 0 || b[0] != EffectsFormat {
		return false
	}
	for b = b[1:]; len(b) > 0; {
		if len(b) < FactHead {
			return false
		}
		k, size := tree.ParseKey(b), int(binary.BigEndian.Uint16(b[tree.KeyLen:]))
		if b = b[FactHead:]; size == factGone {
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
