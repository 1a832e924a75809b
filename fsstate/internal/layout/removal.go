package layout

import (
	"bfsd/fsstate/fsop"
	"bfsd/internal/base/tree"
)

// Removed files wait in four queues, by whether they were renewed and whether they take space. So
// the next one to go is always the first of a queue, and a change that adds n pages erases n files
// at most. The pairs of RemovedTag exist only while there are such files. By Lo:
//
//	queue | serial number   a removal
//	1<<62                   RemovedFiles
//	2<<62 | user            the bytes of the user's renewed files
//	3<<62 | directory       the same for an exported directory
const (
	QueueFrees   = 1 << 60
	QueueRenewed = 1 << 61
	PlaceMask    = 1<<60 - 1
)

// RemovedKey is the key of the RemovedFiles.
var RemovedKey = tree.Key{Hi: RemovedTag, Lo: 1 << 62}

// RemovalKey is the key of a place in a queue.
func RemovalKey(place uint64) tree.Key { return tree.Key{Hi: RemovedTag, Lo: place} }

// RemovedFiles is the part of the State about removed files; the zero value if there are none.
type RemovedFiles struct {
	Files, Bytes uint64 // bytes is the sum of Removal.Frees
	Serial       uint64 // the last one
	Ticks        uint64
	Ticked       uint64 // when, by Super.Last
}

// Fields returns the stored numbers, in order.
func (f *RemovedFiles) Fields() []*uint64 {
	return []*uint64{&f.Files, &f.Bytes, &f.Serial, &f.Ticks, &f.Ticked}
}

// Removal is a removed file in its queue.
type Removal struct {
	Place uint64 // the Lo of its key, and the file's Inode.Extra

	Ino, UID, Used uint64 // as in the record
	Until          uint64 // the tick at which it expires
	Export         uint64 // the exported directory that it belonged to, in case its own directory goes
	Held, Layer    uint64 // the bytes of its pages that snapshots would keep, and their layer
}

// Fields returns the stored numbers, in order.
func (r *Removal) Fields() []*uint64 {
	return []*uint64{&r.Ino, &r.UID, &r.Used, &r.Until, &r.Export, &r.Held, &r.Layer}
}

// Frees returns the space that only the removed file takes, in whole pages.
func (r *Removal) Frees() uint64 { return PagesOf(r.Used-r.Held) * fsop.PageSize }

// SumKeys returns the keys of the sums that a renewed file is in: its owner's and its export's.
func (r *Removal) SumKeys() [2]tree.Key {
	return [2]tree.Key{{Hi: RemovedTag, Lo: 2<<62 | r.UID}, {Hi: RemovedTag, Lo: 3<<62 | r.Export}}
}

// RemovalAt reads the removal at a place.
func RemovalAt(from tree.Reader, place uint64) Removal {
	r := Removal{Place: place}
	GetNumbers(from, RemovalKey(place), r.Fields()...)
	return r
}
