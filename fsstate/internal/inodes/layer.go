package inodes

import (
	"encoding/binary"

	"bfsd/fsstate/internal/layout"
	"bfsd/internal/fsop"
	"bfsd/internal/tree"
)

// A layer has a version of each inode that changed while its snapshot was the newest, and those of
// the inode's pairs that changed:
//
//	Hi                          Lo                value
//	1<<62 | inode number        the layer's ID    the version
//	layer's bits | inode number 0                 a mark, by which the layer's inodes are listed
//	layer's bits | inode number as in live files  the pair's value
//	layer's bits | inode number 1<<63 | the same  a mark: the pair did not exist
//
// The versions of an inode lie side by side, so a read visits only the layers that have something
// of it.

const (
	// LayerSlots is how many values LayerBits has.
	LayerSlots = 1<<14 - 1
	absentBit  = 1 << 63

	// VersionCharge and pairCharge are roughly the memory of what a layer has beside pages.
	VersionCharge = 192
	pairCharge    = 32
)

var layerMark = []byte{1}

// LayerBits is what a layer adds to inode numbers, in keys and in handles. No two layers have the
// same at the same time.
func LayerBits(id uint64) uint64 { return (id%LayerSlots + 1) << fsop.InoBits }

// LayerKeys returns the range of a layer's keys.
func LayerKeys(id uint64) (lo, hi tree.Key) {
	return tree.Key{Hi: LayerBits(id)}, tree.Key{Hi: LayerBits(id) | fsop.InoLast, Lo: ^uint64(0)}
}

// version is an inode as it was when a layer's snapshot was taken.
type version struct {
	ino, layer uint64

	// bound is the first page from which the version has only the pages in its layer. So pages that
	// are appended to a file, or written after a truncation, cost nothing.
	bound uint64
	// left is the number of pages in its tail: the live keys of the pages from one up to end, which
	// the live file no longer has (tail.go).
	left, from, end uint64
	// copied is the number of pages that a restore has copied back while this version was the
	// newest, and lender the oldest layer that they came from. That layer needs its own only while
	// there are snapshots in between (sweep.go).
	copied, lender uint64

	bytes  uint64 // charged for all of this
	record []byte // with a link count of 0: the inode did not exist, and a restore has brought it back since

	charged uint64 // bytes, as the layer's sum has them
}

// A version is stored as bound, left and bytes; then from, end, copied and lender, unless these are
// all 0; then the record.
const (
	versionHead  = 3 * 8
	versionExtra = 4 * 8
)

func versionKey(ino, layer uint64) tree.Key { return tree.Key{Hi: versionTag | ino, Lo: layer} }

// key returns where the layer has the inode's pair lo.
func (w *version) key(lo uint64) tree.Key { return tree.Key{Hi: LayerBits(w.layer) | w.ino, Lo: lo} }

// hides reports whether the version has no pair lo, unless its own layer has it.
func (w *version) hides(lo uint64) bool { return layout.IsPage(lo) && lo >= layout.SlotPage+w.bound }

// parseVersion reads a version, whose record aliases b.
func parseVersion(k tree.Key, b []byte) (w version, ok bool) {
	if len(b) < versionHead+InodeLen {
		return w, false
	}
	u := binary.BigEndian.Uint64
	w = version{ino: k.Hi & fsop.InoLast, layer: k.Lo, bound: min(u(b), layout.PageMax), left: u(b[8:]), bytes: u(b[16:]), charged: u(b[16:]), record: b[versionHead:]}
	if b = w.record; len(b) >= versionExtra+InodeLen {
		w.from, w.end, w.copied, w.lender, w.record = min(u(b), layout.PageMax), min(u(b[8:]), layout.PageMax), u(b[16:]), u(b[24:]), b[versionExtra:]
	}
	return w, true
}

// withTail gives a tail to the version of an inode that was removed by the rules before
// RulesRestore. Its pages are all those below its bound.
func (w *version) withTail() {
	if w.left > 0 && w.end == 0 {
		w.bound, w.end = 0, w.bound
	}
}

// versions returns an inode's versions in the layers from one to another, the oldest first. They
// are valid after changes, too.
func (v View) versions(ino, from, to uint64) (list []version) {
	v.Reader.Scan(versionKey(ino, from), versionKey(ino, to), func(k tree.Key, b []byte) bool {
		if w, ok := parseVersion(k, append([]byte(nil), b...)); ok {
			if v.State.Rules >= fsop.RulesRestore {
				w.withTail()
			}
			list = append(list, w)
		}
		return true
	})
	return list
}

// newVersion begins a version, which putVersion stores.
func (t *Table) newVersion(ino, layer, bound uint64, record []byte) version {
	w := version{ino: ino, layer: layer, bound: bound, bytes: VersionCharge, record: append([]byte(nil), record...)}
	t.tree.Put(w.key(0), layerMark)
	return w
}

func (t *Table) putVersion(w *version) {
	if w.left == 0 {
		w.from, w.end = 0, 0
	}
	var buf [versionHead + versionExtra + InodeLenMax]byte
	b, numbers := buf[:0], []uint64{w.bound, w.left, w.bytes, w.from, w.end, w.copied, w.lender}
	if w.end == 0 && w.copied == 0 {
		numbers = numbers[:3]
	}
	for _, n := range numbers {
		b = binary.BigEndian.AppendUint64(b, n)
	}
	t.tree.Put(versionKey(w.ino, w.layer), append(b, w.record...))
	t.hold(w.layer, w.charged, w.bytes)
	w.charged = w.bytes
}

// deleteVersion deletes a version with all that its layer has of the inode.
func (t *Table) deleteVersion(w *version) {
	t.tree.DeleteRange(w.key(0), w.key(^uint64(0)))
	t.tree.Delete(versionKey(w.ino, w.layer))
	t.hold(w.layer, w.charged, 0)
}

// decides reports whether the version says what the inode's pair lo is, so that newer layers and
// the live files do not matter.
func (v View) decides(w *version, lo uint64) bool {
	return w.hides(lo) || v.Has(w.key(lo)) || v.Has(w.key(absentBit|lo))
}

// layerCharge is the charge for a pair in a layer.
func layerCharge(lo uint64, size int) uint64 {
	if layout.IsPage(lo) {
		return fsop.PageSize
	}
	return pairCharge + uint64(size)
}

// keep puts a pair into a version's layer. value may alias the tree.
func (t *Table) keep(w *version, lo uint64, value []byte) {
	t.tree.Put(w.key(lo), t.page[:copy(t.page[:], value)])
	w.bytes += layerCharge(lo, len(value))
}

// forget deletes a pair or a mark from a version's layer, if it is there.
func (t *Table) forget(w *version, lo uint64) {
	var value []byte
	if !layout.IsPage(lo) { // a page is charged without its length
		value, _ = t.tree.Get(w.key(lo))
	}
	if t.tree.Delete(w.key(lo)) {
		w.bytes -= layerCharge(lo, len(value))
	}
}

// leftCharge is the charge for so many of the pages that a version has left: as much as they took
// while the inode existed.
func (w *version) leftCharge(pages uint64) uint64 {
	if n := new(Inode); n.Decode(w.ino, w.record) && n.Type == fsop.TypeSymlink {
		return pages * n.Used
	}
	return pages * fsop.PageSize
}

const versionTag = 1 << 62
