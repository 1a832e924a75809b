package fsop

import (
	"bytes"

	"bfsd/internal/base/msgpack"
	"bfsd/internal/base/tree"
)

// LabelSize is the length of a page's label.
const LabelSize = tree.PageHead

// PagedMin is the smallest read or write, in bytes, for which page digests are worthwhile.
const PagedMin = 64 << 10

// SmallFileMax is the size of the largest file whose contents caches are meant for. Large reads and
// writes of other files pass them by.
const SmallFileMax = 256 << 10

// PageLabels returns the labels of the pages that end the encoded operation, nil unless it writes
// many whole pages.
func (op *Op) PageLabels() []byte {
	w, ok := op.Args.(*Write)
	if !ok || !w.Large() || !w.wholePages() {
		return nil
	}
	return w.labels()
}

// Large reports whether the operation writes many bytes.
func (a *Write) Large() bool { return len(a.Data) >= PagedMin }

func (a *Write) wholePages() bool {
	return len(a.Data)%PageSize == 0 && a.Offset%PageSize == 0 && a.Offset <= SizeMax
}

// labels returns the labels of the pages of a write that consists of whole pages.
func (a *Write) labels() []byte {
	pages := len(a.Data) / PageSize
	labels := make([]byte, 0, pages*tree.PageHead)
	for i := range pages {
		labels = a.appendLabel(labels, i)
	}
	return labels
}

func (a *Write) appendLabel(b []byte, page int) []byte {
	return tree.AppendPageHead(b, tree.Key{Hi: a.Object.Ino, Lo: 1 + a.Offset/PageSize + uint64(page)}) // layout.PageKey
}

// hasLabels reports whether labels would return these.
func (a *Write) hasLabels(labels []byte) bool {
	var label [LabelSize]byte
	same := len(labels) == len(a.Data)/PageSize*LabelSize
	for i := 0; same && i < len(a.Data)/PageSize; i++ {
		same = bytes.HasPrefix(labels[i*LabelSize:], a.appendLabel(label[:0], i))
	}
	return same
}

// Large reports whether the operation asks for many bytes.
func (a *Read) Large() bool { return a.Count >= PagedMin }

// UseDigests gives a Write the digests of the pages that end its encoding, if these pages are all
// that it writes. Only then are their digests those that the tree will have. Clients choose the
// labels, so these may name any pages. op is what encoded decodes to; its data may be elsewhere
// than at the end if a client has encoded it in another way than EncodeOp.
func UseDigests(op *Op, encoded, labels []byte, digests [][32]byte, run tree.Run) {
	w, ok := op.Args.(*Write)
	if ok && len(digests) > 0 && len(w.Data) == len(digests)*PageSize && w.wholePages() &&
		&w.Data[0] == &encoded[len(encoded)-len(w.Data)] && w.hasLabels(labels) {
		op.digests, op.run = digests, run
	}
}

// DigestsOf returns what UseDigests has given to an operation, or nil.
func DigestsOf(op *Op) [][32]byte { return op.digests }

// RunOf returns the run that UseDigests has given to an operation, or nil.
func RunOf(op *Op) tree.Run { return op.run }

// AppendBeforeData appends the encoding of a result up to its count bytes of data.
func AppendBeforeData(b []byte, r *ReadResult, count int) []byte {
	return msgpack.AppendRawHeader(appendReadHead(b, r), count)
}
