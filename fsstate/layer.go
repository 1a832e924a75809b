package fsstate

import (
	"encoding/binary"

	"bfsd/internal/tree"
)

// A layer has a version of each inode that changed while its snapshot was the newest, and those of the inode's pairs that changed:
//
//	Hi                          Lo                value
//	1<<62 | inode number        the layer's ID    the version
//	layer's bits | inode number 0                 a mark, by which the layer's inodes are listed
//	layer's bits | inode number as in live files  the pair's value
//	layer's bits | inode number 1<<63 | the same  a mark: the pair did not exist
//
// The versions of an inode lie side by side, so a read visits only the layers that have something of it.

const (
	layerShift = 48
	layerSlots = 1<<14 - 1
	absentBit  = 1 << 63

	// A layer is charged pageSize for each page, and for everything else roughly its memory.
	versionCharge = 192
	pairCharge    = 32
)

var layerMark = []byte{1}

// layerBits is what a layer adds to inode numbers, in keys and in handles. No two layers have the same at the same time.
func layerBits(id uint64) uint64 { return (id%layerSlots + 1) << layerShift }

// layerKeys returns the range of a layer's keys.
func layerKeys(id uint64) (lo, hi tree.Key) {
	return tree.Key{Hi: layerBits(id)}, tree.Key{Hi: layerBits(id) | inoLast, Lo: ^uint64(0)}
}

// version is an inode as it was when a layer's snapshot was taken.
type version struct {
	ino, layer uint64

	// bound is the first page from which the version has only the pages in its layer. So pages that are appended to a file, or written after
	// a truncation, cost nothing.
	bound uint64
	// left is the number of pages in its tail: the live keys of the pages from one up to end, which the live file no longer has (tail.go).
	left, from, end uint64
	// copied is the number of pages that a restore has copied back while this version was the newest, and lender the oldest layer that
	// they came from. That layer needs its own only while there are snapshots in between (sweep.go).
	copied, lender uint64

	bytes  uint64 // charged for all of this
	record []byte // with a link count of 0: the inode did not exist, and a restore has brought it back since

	charged uint64 // bytes, as the layer's sum has them
}

// A version is stored as bound, left and bytes; then from, end, copied and lender, unless these are all 0; then the record.
const (
	versionHead  = 3 * 8
	versionExtra = 4 * 8
)

func versionKey(ino, layer uint64) tree.Key { return tree.Key{Hi: versionTag | ino, Lo: layer} }

// key returns where the layer has the inode's pair lo.
func (w *version) key(lo uint64) tree.Key { return tree.Key{Hi: layerBits(w.layer) | w.ino, Lo: lo} }

// hides reports whether the version has no pair lo, unless its own layer has it.
func (w *version) hides(lo uint64) bool { return lo < slotEntry && lo >= slotPage+w.bound }

// parseVersion reads a version, whose record aliases b.
func parseVersion(k tree.Key, b []byte) (w version, ok bool) {
	if len(b) < versionHead+inodeLen {
		return w, false
	}
	u := binary.BigEndian.Uint64
	w = version{ino: k.Hi & inoLast, layer: k.Lo, bound: min(u(b), pageMax), left: u(b[8:]), bytes: u(b[16:]), charged: u(b[16:]), record: b[versionHead:]}
	if b = w.record; len(b) >= versionExtra+inodeLen {
		w.from, w.end, w.copied, w.lender, w.record = min(u(b), pageMax), min(u(b[8:]), pageMax), u(b[16:]), u(b[24:]), b[versionExtra:]
	}
	return w, true
}

// withTail gives a tail to the version of an inode that was removed by the rules before rulesRestore. Its pages are all those below its bound.
func (w *version) withTail() {
	if w.left > 0 && w.end == 0 {
		w.bound, w.end = 0, w.bound
	}
}

// versions returns an inode's versions in the layers from one to another, the oldest first. They are valid after changes, too.
func (v view) versions(ino, from, to uint64) (list []version) {
	v.Reader.Scan(versionKey(ino, from), versionKey(ino, to), func(k tree.Key, b []byte) bool {
		if w, ok := parseVersion(k, append([]byte(nil), b...)); ok {
			if v.super.rules >= rulesRestore {
				w.withTail()
			}
			list = append(list, w)
		}
		return true
	})
	return list
}

// newVersion begins a version, which putVersion stores.
func (fs *FS) newVersion(ino, layer, bound uint64, record []byte) version {
	w := version{ino: ino, layer: layer, bound: bound, bytes: versionCharge, record: append([]byte(nil), record...)}
	fs.tree.Put(w.key(0), layerMark)
	return w
}

func (fs *FS) putVersion(w *version) {
	if w.left == 0 {
		w.from, w.end = 0, 0
	}
	var buf [versionHead + versionExtra + inodeExtraLen]byte
	b, numbers := buf[:0], []uint64{w.bound, w.left, w.bytes, w.from, w.end, w.copied, w.lender}
	if w.end == 0 && w.copied == 0 {
		numbers = numbers[:3]
	}
	for _, n := range numbers {
		b = binary.BigEndian.AppendUint64(b, n)
	}
	fs.tree.Put(versionKey(w.ino, w.layer), append(b, w.record...))
	fs.hold(w.layer, w.charged, w.bytes)
	w.charged = w.bytes
}

// deleteVersion deletes a version with all that its layer has of the inode.
func (fs *FS) deleteVersion(w *version) {
	fs.tree.DeleteRange(w.key(0), w.key(^uint64(0)))
	fs.tree.Delete(versionKey(w.ino, w.layer))
	fs.hold(w.layer, w.charged, 0)
}

// decides reports whether the version says what the inode's pair lo is, so that newer layers and the live files do not matter.
func (v view) decides(w *version, lo uint64) bool {
	return w.hides(lo) || v.Has(w.key(lo)) || v.Has(w.key(absentBit|lo))
}

// layerCharge is the charge for a pair in a layer.
func layerCharge(lo uint64, size int) uint64 {
	if lo < slotEntry {
		return pageSize
	}
	return pairCharge + uint64(size)
}

// keep puts a pair into a version's layer. value may alias the tree.
func (fs *FS) keep(w *version, lo uint64, value []byte) {
	fs.tree.Put(w.key(lo), fs.page[:copy(fs.page[:], value)])
	w.bytes += layerCharge(lo, len(value))
}

// forget deletes a pair or a mark from a version's layer, if it is there.
func (fs *FS) forget(w *version, lo uint64) {
	var value []byte
	if lo >= slotEntry { // a page is charged without its length
		value, _ = fs.tree.Get(w.key(lo))
	}
	if fs.tree.Delete(w.key(lo)) {
		w.bytes -= layerCharge(lo, len(value))
	}
}

// leftCharge is the charge for so many of the pages that a version has left: as much as they took while the inode existed.
func (w *version) leftCharge(pages uint64) uint64 {
	if n := new(inode); n.decode(w.ino, w.record) && n.typ == TypeSymlink {
		return pages * n.used
	}
	return pages * pageSize
}

// pagesOf returns the number of pages up to a size.
func pagesOf(size uint64) uint64 { return (size + pageSize - 1) / pageSize }
