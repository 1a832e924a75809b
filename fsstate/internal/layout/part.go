package layout

import (
	"fmt"
	"slices"

	"bfsd/fsstate/fsop"
	"bfsd/internal/base/tree"
)

// Range is the keys whose Hi lies from First to Last, and the package that alone changes them.
type Range struct {
	Owner       string
	First, Last uint64
}

// Ranges lists all keys in use, in order. No two ranges overlap.
var Ranges = [...]Range{
	{"layout", 0, 0},
	{"inodes", RootIno, InoMax},
	{"replay", SessionTag, DupAnswerTag | HashMask},
	{"auditlog", AuditLogTag, LockTag - 1},
	{"lock", LockTag, RemovedTag - 1},
	{"inodes", RemovedTag, QuotaTag},
	{"member", RoomTag, MemberTag},
	{"export", PolicyTag, PolicyTag},
}

// Part is the tree as one owner has it: it reads all keys, and panics before it changes another
// owner's.
type Part struct {
	tree *tree.Tree
	keys Range
	only [][2]uint64 // unless nil, the ranges of Lo that it has of these
}

// PartOf returns the part of an owner in Ranges. It panics for inodes, whose keys only an
// inodes.Table may change.
func PartOf(t *tree.Tree, owner string) Part {
	if owner == "inodes" {
		panic("fsstate: no part has the keys of files")
	}
	return Part{t, Ranges[slices.IndexFunc(Ranges[:], func(r Range) bool { return r.Owner == owner })], nil}
}

// RestorePart returns the keys of a restore's own records, which lie between those of snapshots.
func RestorePart(t *tree.Tree) Part {
	return Part{t, Range{"restore", SnapshotTag, SnapshotTag}, [][2]uint64{{1<<62 | 1, 1<<62 | 3}, {13 << 60, ^uint64(0)}}}
}

// AccountsPart returns the keys of package accounts. Before feature level 9, inodes changes them.
func AccountsPart(t *tree.Tree) Part { return Part{t, Range{"accounts", AccountTag, AccountTag}, nil} }

func (p *Part) mustOwn(lo, hi tree.Key) {
	within := p.only == nil || slices.ContainsFunc(p.only, func(r [2]uint64) bool { return r[0] <= lo.Lo && hi.Lo <= r[1] })
	if lo.Hi < p.keys.First || hi.Hi > p.keys.Last || !within {
		panic(fmt.Sprintf("fsstate: %s changes the keys from %x to %x, which are not all its own", p.keys.Owner, lo, hi))
	}
}

// Reader reads the whole tree, until the next change.
func (p *Part) Reader() tree.Reader { return p.tree.Reader() }

// Get returns a value, which is valid until the next change.
func (p *Part) Get(k tree.Key) ([]byte, bool) { return p.tree.Get(k) }

// Put stores a copy of a value.
func (p *Part) Put(k tree.Key, value []byte) {
	p.mustOwn(k, k)
	p.tree.Put(k, value)
}

// Delete removes a pair, if it exists.
func (p *Part) Delete(k tree.Key) { p.DeleteRange(k, k) }

// DeleteRange removes the pairs from one key to another, both included, and returns their number.
func (p *Part) DeleteRange(lo, hi tree.Key) uint64 {
	p.mustOwn(lo, hi)
	return p.tree.DeleteRange(lo, hi)
}

// PutLong is the function PutLong within the part.
func (p *Part) PutLong(first, last tree.Key, value []byte) {
	p.mustOwn(first, last)
	PutLong(p.tree, first, last, value)
}

// PutLong replaces the pairs from one key to another by the pages of a value, which must fit.
func PutLong(t *tree.Tree, first, last tree.Key, value []byte) {
	t.DeleteRange(first, last)
	for page := range slices.Chunk(value, fsop.PageSize) {
		t.Put(first, page)
		first.Lo++
	}
}

// GetLong reads what PutLong has stored, up to the first gap; nil if there is nothing.
func GetLong(r tree.Reader, first, last tree.Key) (value []byte) {
	next := first.Lo
	r.Scan(first, last, func(k tree.Key, page []byte) bool {
		if k.Lo == next {
			value, next = append(value, page...), next+1
		}
		return k.Lo < next
	})
	return value
}

// Report takes a finding of an owner's Check, in the manner of fmt.Errorf.
type Report func(format string, args ...any)

// Stray reports the pairs from one key up to another, where none belong. The zero key stands for
// the end of the tree.
func (report Report) Stray(r tree.Reader, from, end tree.Key) {
	if end.Lo--; end.Lo == ^uint64(0) {
		end.Hi--
	}
	r.Keys(from, end, func(k tree.Key) bool {
		report("a pair at %x, where none belongs", k.Append(nil))
		return true
	})
}
