package fsop

import (
	"encoding/binary"

	"bfsd/internal/base/chain"
)

// LevelOrder is the level from which an Arrival may have an Order. A Write stays all or nothing,
// so caches are not concerned, as with LevelRevoked.
const LevelOrder FeatureLevel = 9

// LevelSorted is the level from which an Order may be Sorted. Caches are not concerned.
const LevelSorted FeatureLevel = 10

// Clients cut their data into equal WRITEs, usually of a multiple of SwappedPages, and may swap
// neighbours. Linux also sends two distant parts of a large file at once, when fsync meets the
// writing in the background. Waiting for the first part would halve the speed, hence swappedMax.
const (
	SwappedPages = 16
	swappedMax   = 3 * IOMax / PageSize
)

// SkipsWrites reports whether a write beyond a file's end seems to have overtaken others in its client.
// If the file has no hole yet, such a Write fails with EORDER if it has an Order that is not Sorted.
func SkipsWrites(size, offset uint64) bool {
	skipped := offset/PageSize - size/PageSize
	return skipped > 0 && skipped <= swappedMax && skipped%SwappedPages == 0
}

// Order comes with the first attempt of a Write, and keeps it behind the writes that reached its
// front end before it. A file that is written front to back then never has a hole.
type Order struct {
	// Size is the highest end of the unfinished writes below this one. While the file is shorter, the
	// Write fails with EORDER. The duplicate-request cache keeps neither that nor a lack of space,
	// because the front end tries again when the write is the oldest.
	Size uint64
	// After is the request that the primary should propose first. That is advice, which makes EORDER
	// rare. The backend sets it.
	After chain.Name
	// Sorted says that the front end has waited for swapped writes itself. Logs may have orders
	// without it, for which the state notices such writes (SkipsWrites).
	Sorted bool

	// Unfinished is how many calls for this file the writer has lately had in flight. It and the rest are not encoded.
	Unfinished int
	// Queue and Behind belong together. The front end keeps the next write back until the backend has
	// called Placed for this one, or has ended it. Behind is what Placed got for the last unfinished
	// write, or nil.
	Queue  Queue
	Behind any
	// Link and Before are the calls of this request and of After, for the backend's own use.
	Link, Before *chain.Link
}

// Queue is the front end's list of a file's unfinished writes.
type Queue interface{ Placed(place any) }

// Guesser is a front end's backend that has a cache.
type Guesser interface {
	// Guess answers a read from memory at once, even if that may be outdated. It returns nil if it cannot.
	Guess(op *Op) Result
}

// orderMark begins an order, which precedes the rest of its arrival in the place of a pipeline.
// Size (8), slot (4) and number (8) follow. In an arrival, sortedMark comes next if the order is Sorted.
const (
	orderMark  = 0xc5
	sortedMark = 0xc7
	orderLen   = 1 + 8 + 4 + 8
)

func (o *Order) appendTo(b []byte) []byte {
	b = binary.BigEndian.AppendUint64(append(b, orderMark), o.Size)
	b = binary.BigEndian.AppendUint32(b, o.After.Slot)
	return binary.BigEndian.AppendUint64(b, o.After.Number)
}

func hasOrder(op []byte) bool { return len(op) >= orderLen && op[0] == orderMark }

// isSorted takes an operation that has an order.
func isSorted(op []byte) bool { return len(op) > orderLen && op[orderLen] == sortedMark }

func decodeOrder(op []byte) *Order {
	return &Order{Size: binary.BigEndian.Uint64(op[1:]), After: Follows(op), Sorted: isSorted(op)}
}

// Follows returns the request after which an encoded operation should execute, if any.
func Follows(op []byte) chain.Name {
	if !hasOrder(op) {
		return chain.Name{}
	}
	return chain.Name{Slot: binary.BigEndian.Uint32(op[9:]), Number: binary.BigEndian.Uint64(op[13:])}
}

// TriedAgain reports whether the front end repeats a Write whose first attempt has this status.
func TriedAgain(s Status) bool { return LacksSpace(s) || s == EORDER }

// FirstAttempt reports whether an arrival, which may be nil, belongs to the first attempt of a Write.
func FirstAttempt(a *Arrival) bool { return a != nil && (a.Order != nil || a.Pipeline != nil) }
