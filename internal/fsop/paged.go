package fsop

import (
	"bytes"

	"bfsd/internal/msgpack"
	"bfsd/internal/tree"
)

// LabelSize is the length of a page's label.
const LabelSize = tree.PageHead

// PagedMin is the smallest read or write, in bytes, for which page digests are worthwhile.
const PagedMin = 64 << 10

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
		labels = tree.AppendPageHead(labels, tree.Key{Hi: a.Object.Ino, Lo: 1 + a.Offset/PageSize + uint64(i)}) // layout.PageKey
	}
	return labels
}

// Large reports whether the operation asks for many bytes.
func (a *Read) Large() bool { return a.Count >= PagedMin }

// UseDigests gives a Write the digests of the pages that end its encoding, if these pages are all
// that it writes. Only then are their digests those that the tree will have. Clients choose the
// labels, so these may name any pages. op is what encoded decodes to; its data may be elsewhere
// than at the end if a client has encoded it in another way than EncodeOp.
func UseDigests(op *Op, encoded, labels []byte, digests [][32]byte) {
	w, ok := op.Args.(*Write)
	if ok && len(digests) > 0 && len(w.Data) == len(digests)*PageSize && w.wholePages() &&
		&w.Data[0] == &encoded[len(encoded)-len(w.Data)] && bytes.Equal(labels, w.labels()) {
		op.digests = digests
	}
}

// DigestsOf returns what UseDigests has given to an operation, or nil.
func DigestsOf(op *Op) [][32]byte { return op.digests }

// AppendBeforeData appends the encoding of a result up to its count bytes of data.
func AppendBeforeData(b []byte, r *ReadResult, count int) []byte {
	return msgpack.AppendRawHeader(appendReadHead(b, r), count)
}
