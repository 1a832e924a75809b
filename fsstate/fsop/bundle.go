package fsop

import (
	"encoding/binary"
	"iter"
)

// LevelBundles is the level from which a request may be a bundle. Caches are not concerned, as
// with LevelRevoked.
const LevelBundles FeatureLevel = 9

// A bundle is several small Writes of one file in one request. Each stays an operation of its own,
// with its arrival, its checks, its result and its entry in the duplicate-request cache. Their data
// end the request together, so whole pages are hashed like those of a large Write:
//
//	order   mark   count (1)   for each: length of the head (2), of the data (2), head   all data
//
// The order names the request that the bundle follows. A head is an operation with its arrival,
// but without the bytes of its data. The result is the mark, and each result after its length (2).
const (
	bundleMark = 0xc6
	// BundleMax bounds the Writes of a bundle, so that the reply table keeps its result (KeptReplyMax).
	BundleMax = 48
	// bundleHeadMax has room for the longest names and lists of groups.
	bundleHeadMax = 8 << 10
)

// MayBundle reports whether a Write may be part of a bundle.
func MayBundle(w *Write) bool { return len(w.Data) > 0 && !w.Large() }

// Bundle returns an operation that stands for several in a front end. It is the first, and takes the
// others along. They are Writes of one file that MayBundle accepts, with IOMax bytes at most.
func Bundle(ops []*Op) *Op {
	first := *ops[0]
	first.bundle = ops
	return &first
}

// Bundled returns what Bundle has got for an operation; nil if it is no bundle.
func Bundled(op *Op) []*Op { return op.bundle }

// AppendBundle appends the request of a bundle. It also returns the labels of its pages, nil unless
// each Write consists of whole ones.
func AppendBundle(b []byte, ops []*Op, order *Order) (request, labels []byte) {
	b = append(order.appendTo(b), bundleMark, byte(len(ops)))
	whole := true
	for _, op := range ops {
		w, at := op.Args.(*Write), len(b)
		b = AppendOp(AppendArrival(append(b, 0, 0, 0, 0), op.Arrival), op)
		b = b[:len(b)-len(w.Data)]
		binary.BigEndian.PutUint16(b[at:], uint16(len(b)-at-4))
		binary.BigEndian.PutUint16(b[at+2:], uint16(len(w.Data)))
		whole = whole && w.wholePages()
	}
	for _, op := range ops {
		w := op.Args.(*Write)
		b = append(b, w.Data...)
		for i := 0; whole && i < len(w.Data)/PageSize; i++ {
			labels = w.appendLabel(labels, i)
		}
	}
	return b, labels
}

// EncodedBundle is a well-formed bundle. Its operations may still be invalid.
type EncodedBundle struct{ heads, data []byte }

// CutBundle checks a request without allocating. ok is false unless it is a bundle.
func CutBundle(request []byte) (b EncodedBundle, ok bool) {
	if !hasOrder(request) || len(request) < orderLen+2 || request[orderLen] != bundleMark {
		return b, false
	}
	count, heads := int(request[orderLen+1]), request[orderLen+2:]
	rest, total := heads, 0
	for range count {
		if len(rest) < 4 {
			return b, false
		}
		head, data := bundledLengths(rest)
		if head > min(bundleHeadMax, len(rest)-4) || data == 0 {
			return b, false
		}
		rest, total = rest[4+head:], total+data
	}
	if count == 0 || count > BundleMax || total != len(rest) || total > IOMax {
		return b, false
	}
	return EncodedBundle{heads[:len(heads)-total], rest}, true
}

func bundledLengths(b []byte) (head, data int) {
	return int(binary.BigEndian.Uint16(b)), int(binary.BigEndian.Uint16(b[2:]))
}

// Bytes is the length of all data.
func (b EncodedBundle) Bytes() int { return len(b.data) }

// All yields the two parts of each operation.
func (b EncodedBundle) All() iter.Seq2[[]byte, []byte] {
	return func(yield func(head, data []byte) bool) {
		for heads, data := b.heads, b.data; len(heads) > 0; {
			h, d := bundledLengths(heads)
			if !yield(heads[4:4+h], data[:d]) {
				return
			}
			heads, data = heads[4+h:], data[d:]
		}
	}
}

// work counts a page for each Write that carries less. So no bundle changes more than three times
// the bytes that it counts for, however its Writes lie across pages.
func (b EncodedBundle) work() (work int) {
	for _, data := range b.All() {
		work += max(0, PageSize-len(data))
	}
	return work
}

// UseBundledDigests is UseDigests for an operation of a bundle. The duplicate-request cache must know
// a call whether it comes alone or in a bundle, so it does not use these (CallDigestsOf).
func UseBundledDigests(op *Op, encoded, labels []byte, digests [][32]byte) {
	UseDigests(op, encoded, labels, digests, nil)
	op.inBundle = true
}

// CallDigestsOf returns the digests by which the duplicate-request cache knows a call's pages, or nil.
func CallDigestsOf(op *Op) [][32]byte {
	if op.inBundle {
		return nil
	}
	return op.digests
}

// AppendBundledResult appends one result to those of a bundle, which begin empty.
func AppendBundledResult(b, result []byte) []byte {
	if len(b) == 0 {
		b = append(b, bundleMark)
	}
	return append(binary.BigEndian.AppendUint16(b, uint16(len(result))), result...)
}

// BundledResult returns one result of a bundle; nil if it is missing. A refusal of the whole request
// is that of each operation.
func BundledResult(b []byte, index int) []byte {
	if len(b) == 0 || b[0] != bundleMark {
		return b
	}
	for b = b[1:]; len(b) >= 2; index-- {
		end := 2 + int(binary.BigEndian.Uint16(b))
		if end > len(b) {
			break
		}
		if index == 0 {
			return b[2:end]
		}
		b = b[end:]
	}
	return nil
}
