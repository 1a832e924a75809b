package inodes

import (
	"encoding/binary"

	"bfsd/fsstate/fsop"
)

// A fate is stored as numbers of variable length, because every read of a removed file decodes it.
// Its two lists follow the numbers, which include their lengths.
const (
	// sameList stands for the length of a list that equals the one in the version's record.
	sameList = 1
	// fateListMax bounds any other list, so that the version stays below tree.PageMin. An inode with a
	// longer one counts as closed.
	fateListMax = 40 * fsop.ACLEntryLen
)

func (f *fate) numbers(lengths *[2]uint64) [22]*uint64 {
	l, h := &f.Last, &f.Heir
	return [...]*uint64{
		&f.Name.Dir, &f.Name.Slot, &f.Prior.Dir, &f.Prior.Slot,
		&l.Ino, &l.Type, &l.Mode, &l.UID, &l.GID, &l.At.Dir, &l.At.Slot, (*uint64)(&l.How), &lengths[0],
		&h.Ino, &h.Type, &h.Mode, &h.UID, &h.GID, &h.At.Dir, &h.At.Slot, (*uint64)(&h.How), &lengths[1],
	}
}

// setFate changes a version in memory.
func (w *Version) setFate(f *fate) {
	var lengths [2]uint64
	var lists []byte
	for i, r := range [...]*trace{&f.Last, &f.Heir} {
		switch {
		case r.Access == "":
		case r.Access == w.accessList():
			lengths[i] = sameList
		case len(r.Access) > fateListMax:
			r.Mode &^= 0o077
		default:
			lengths[i], lists = uint64(len(r.Access)), append(lists, r.Access...)
		}
	}
	b := make([]byte, 0, 64)
	for _, n := range f.numbers(&lengths) {
		b = binary.AppendUvarint(b, *n)
	}
	w.Bytes += uint64(len(lists)) - w.FateCharge()
	b = append(b, lists...)
	w.storedFate = b
}

// fate returns the zero value for a version without a valid one.
func (w *Version) fate() (f fate) {
	var lengths [2]uint64
	lists, ok := f.decodeNumbers(w.storedFate, &lengths)
	for i, r := range [...]*trace{&f.Last, &f.Heir} {
		switch {
		case !ok:
			return fate{}
		case lengths[i] == sameList:
			r.Access = w.accessList()
		default:
			length := min(lengths[i], uint64(len(lists)))
			r.Access, lists = fsop.ACL(lists[:length]), lists[length:]
		}
	}
	return f
}

func (f *fate) decodeNumbers(b []byte, lengths *[2]uint64) (lists []byte, ok bool) {
	for _, n := range f.numbers(lengths) {
		value, size := binary.Uvarint(b)
		if size <= 0 {
			return nil, false
		}
		*n, b = value, b[size:]
	}
	return b, true
}

func (w *Version) accessList() fsop.ACL {
	var n Inode
	n.Decode(w.Ino, w.Record) // fsck reports a failure
	return n.Lists.Access
}

// FateCharge is what a version is charged for its fate, beyond VersionCharge.
func (w *Version) FateCharge() uint64 {
	lists, _ := new(fate).decodeNumbers(w.storedFate, new([2]uint64))
	return uint64(len(lists))
}

func (w *Version) changeFate(change func(*fate)) {
	f := w.fate()
	change(&f)
	w.setFate(&f)
}
