package tree

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"io"
)

// A tree can also lie in a Log, without any of it in memory. Each node is a record after those of
// its children, and never changes. So trees share nodes, and a new one leaves the old one whole.
//
// A leaf's record is its encoding. That of an inner node goes on with a link to each child: At (8
// bytes), Len (2) and Size (8), big-endian. A tree that lacks parts has the same form, with the
// digests of what it has.
const linkLen = 8 + 2 + 8

// Log stores records. An error that wraps ErrDamaged says that the bytes are lost.
type Log interface {
	io.ReaderAt
	Append(record []byte) (at int64, err error)
}

// ErrDamaged says that a Log does not have a record as it was written.
var ErrDamaged = errors.New("a block is damaged or missing")

// Ref leads to a subtree in a Log. The zero value is no subtree.
type Ref struct {
	Digest Digest
	At     int64
	Len    uint16 // of the record
	Size   uint64 // of all records of the subtree
}

// Inner reports whether the node has children.
func (r Ref) Inner() bool { return r.Size > uint64(r.Len) }

// branch is an inner node in a Log.
type branch struct {
	own  slot
	kids [16]Ref
}

// Logged reads and writes the trees in a Log. Only one goroutine may use it.
type Logged struct {
	log   Log
	asked map[Digest]*wanted // during Converge
}

// InLog returns the trees of a log.
func InLog(log Log) *Logged { return &Logged{log: log} }

// read returns a node's record, whose first bytes have the node's digest.
func (l *Logged) read(r Ref, hashed int) ([]byte, error) {
	record := make([]byte, r.Len)
	if _, err := l.log.ReadAt(record, r.At); err != nil {
		return nil, err
	}
	if hashed == 0 || sha256.Sum256(record[:hashed]) != r.Digest {
		return nil, ErrDamaged
	}
	return record, nil
}

// readBranch reads an inner node in a slot. A link with a wrong place shows when its child is read.
func (l *Logged) readBranch(r Ref, in slot) (branch, error) {
	record, err := l.read(r, hashedOf(int(r.Len)))
	if err != nil {
		return branch{}, err
	}
	b, size, err := parseBranch(record, in)
	if err != nil || size != r.Size {
		return branch{}, ErrDamaged
	}
	return b, nil
}

// hashedOf returns how many bytes of an inner node's record come before the links.
func hashedOf(length int) int { return length - max(0, length-innerHead)/(sha256.Size+linkLen)*linkLen }

// parseBranch decodes the record of an inner node in a slot. size is that of its Ref.
func parseBranch(record []byte, in slot) (b branch, size uint64, err error) {
	hashed := hashedOf(len(record))
	own, digests, err := parseInner(record[:hashed], in)
	links, size := record[hashed:], uint64(len(record))
	for i, d := range digests {
		if be := binary.BigEndian; d != nil && len(links) >= linkLen {
			b.kids[i] = Ref{*d, int64(be.Uint64(links)), be.Uint16(links[8:]), be.Uint64(links[10:])}
			links, size = links[linkLen:], size+b.kids[i].Size
		}
	}
	b.own = own
	return b, size, err
}

func (l *Logged) write(d Digest, record []byte, below uint64) (Ref, error) {
	at, err := l.log.Append(record)
	return Ref{d, at, uint16(len(record)), below + uint64(len(record))}, err
}

// writeBranch writes an inner node. An only child stands for it.
func (l *Logged) writeBranch(b *branch) (Ref, error) {
	var links []byte
	var present uint16
	var last Ref
	var below uint64
	be, encoding := binary.BigEndian, append(b.own.prefix.Append([]byte{tagInner, byte(b.own.digits)}), 0, 0)
	for i, kid := range b.kids {
		if kid != (Ref{}) {
			present, last, below = present|1<<i, kid, below+kid.Size
			encoding = append(encoding, kid.Digest[:]...)
			links = be.AppendUint64(be.AppendUint16(be.AppendUint64(links, uint64(kid.At)), kid.Len), kid.Size)
		}
	}
	if len(links) <= linkLen {
		return last, nil
	}
	be.PutUint16(encoding[innerHead-2:], present)
	return l.write(sha256.Sum256(encoding), append(encoding, links...), below)
}

// Visit is what a walk does with a node.
type Visit int

// The visits.
const (
	Skip   Visit = iota // with all nodes below it
	Verify              // read it
	Move                // read it, and write it again
)

// Visitor guides a walk in key order.
type Visitor struct {
	// Node gets each node with the range of keys that it may have.
	Node func(r Ref, first, last Key) Visit
	// Pair, unless nil, gets the pairs of each leaf that is read, and where the log has the value.
	Pair func(k Key, value []byte, at int64) error
}

// Walk returns a tree with the nodes that were moved, and without those that it found damaged. So
// the digest stays the same unless there is damage.
func (l *Logged) Walk(root Ref, v Visitor) (Ref, error) { return l.walk(root, slot{}, v) }

func (l *Logged) walk(r Ref, in slot, v Visitor) (Ref, error) {
	if r == (Ref{}) {
		return r, nil
	}
	visit := v.Node(r, in.prefix, in.last())
	switch {
	case visit == Skip:
		return r, nil
	case !r.Inner():
		return l.visitLeaf(r, in, visit, v)
	}
	b, err := l.readBranch(r, in)
	if err != nil {
		return Ref{}, unlessDamaged(err)
	}
	before := b
	for i, kid := range b.kids {
		if b.kids[i], err = l.walk(kid, b.own.child(i), v); err != nil {
			return Ref{}, err
		}
	}
	if visit != Move && b == before {
		return r, nil
	}
	return l.writeBranch(&b)
}

func (l *Logged) visitLeaf(r Ref, in slot, visit Visit, v Visitor) (Ref, error) {
	record, err := l.read(r, int(r.Len))
	if err == nil && !isLeaf(record, in) {
		err = ErrDamaged
	}
	if err != nil {
		return Ref{}, unlessDamaged(err)
	}
	if v.Pair != nil {
		if err := yieldPairs(record, r.At, v.Pair); err != nil {
			return Ref{}, err
		}
	}
	if visit != Move {
		return r, nil
	}
	return l.write(r.Digest, record, 0)
}

// yieldPairs yields the pairs of a leaf whose record lies at a place.
func yieldPairs(record []byte, place int64, yield func(k Key, value []byte, at int64) error) error {
	for at := 1; at < len(record); {
		k, value, next := pairAt(record, at)
		if err := yield(k, value, place+int64(at+pairHead)); err != nil {
			return err
		}
		at = next
	}
	return nil
}

// ZeroValue returns the value of the zero key, if an encoded node is the leaf that has it.
func ZeroValue(encoding []byte) (value []byte, ok bool) {
	if !isLeaf(encoding, slot{}) {
		return nil, false
	}
	k, value, _ := pairAt(encoding, 1)
	return value, k == Key{}
}

func isLeaf(encoding []byte, in slot) bool {
	if len(encoding) == 0 || encoding[0] != tagLeaf {
		return false
	}
	_, err := countPairs(encoding[1:], in)
	return err == nil
}

func unlessDamaged(err error) error {
	if errors.Is(err, ErrDamaged) {
		return nil
	}
	return err
}
