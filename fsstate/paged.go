package fsstate

import (
	"bytes"

	"bfsd/internal/tree"
)

// Pages are the whole pages of a file that end an encoded operation. The tree's digest of a page covers a label and the page. A
// caller that has computed these digests to verify the operation passes them with it, so that they are not computed again.
type Pages struct {
	Labels  []byte     // LabelSize bytes for each page
	Digests [][32]byte // the SHA-256 of each label and its page
}

// LabelSize is the length of a page's label.
const LabelSize = tree.PageHead

// pagedMin is the smallest read or write, in bytes, for which page digests are worthwhile.
const pagedMin = 64 << 10

// PageLabels returns the labels of the pages that end the encoded operation, nil unless it writes many whole pages.
func (op *Op) PageLabels() []byte {
	w, ok := op.Args.(*Write)
	if !ok || !w.Large() || !w.wholePages() {
		return nil
	}
	return w.labels()
}

// Large reports whether the operation writes many bytes.
func (a *Write) Large() bool { return len(a.Data) >= pagedMin }

func (a *Write) wholePages() bool {
	return len(a.Data)%pageSize == 0 && a.Offset%pageSize == 0 && a.Offset <= sizeMax
}

// labels returns the labels of the pages of a write that consists of whole pages.
func (a *Write) labels() []byte {
	pages := len(a.Data) / pageSize
	labels := make([]byte, 0, pages*tree.PageHead)
	for i := range pages {
		labels = tree.AppendPageHead(labels, pageKey(a.Object.Ino, a.Offset/pageSize+uint64(i)))
	}
	return labels
}

// areWritten reports whether the pages are all that an operation writes. Only then are their digests those that the tree will have.
// Clients choose the labels, so these may name any pages. o is what op decodes to; its data may be elsewhere than at the end of op
// if a client has encoded it in another way than EncodeOp.
func (p *Pages) areWritten(o *Op, op []byte) bool {
	w, ok := o.Args.(*Write)
	return ok && len(p.Digests) > 0 && len(w.Data) == len(p.Digests)*pageSize && w.wholePages() &&
		&w.Data[0] == &op[len(op)-len(w.Data)] && bytes.Equal(p.Labels, w.labels())
}

// Paged is the encoded result of a read that ends in whole pages of a file.
type Paged struct {
	Head   []byte     // the encoding before the pages
	Pages  [][32]byte // the SHA-256 of each label and its page
	Whole  []byte     // the encoding with the pages; nil if it was not asked for
	Labels []byte     // of Whole's pages, concatenated; all have the same length
}

// QueryPaged is QueryFrom for callers that can use page digests instead of a large result. The tree has these digests, or needs
// them for its next root, so they cost no extra hashing. If the result does not end in pages, paged is nil and result holds it.
// Whole is written to room, if that is large enough.
func (fs *FS) QueryPaged(via FrontEnd, op []byte, whole bool, room []byte) (paged *Paged, result []byte, ok bool) {
	v := fs.view()
	if arrival, _ := v.arrived(op); arrival != nil {
		result, ok = fs.QueryFrom(via, op)
		return nil, result, ok
	}
	o, err := DecodeOp(op)
	who, refusal, ok := v.accept(via, o, err)
	switch {
	case !ok:
		return nil, nil, false
	case refusal != nil:
		return nil, EncodeResult(refusal), true
	}
	if a, read := o.Args.(*Read); read && a.Count >= pagedMin && a.Offset%pageSize == 0 {
		if paged := v.readPaged(&o.Cred, a, whole, room); paged != nil {
			return paged, nil, true
		}
	}
	return nil, v.encoded(who, o), true
}

// readPaged is readEncoded for whole pages without holes. It returns nil for other reads.
func (v view) readPaged(c *Cred, a *Read, whole bool, room []byte) *Paged {
	r, count := v.beginRead(c, a)
	if count < pagedMin || count%pageSize != 0 {
		return nil
	}
	pages := count / pageSize
	p := &Paged{Head: appendBytesHead(appendReadHead(make([]byte, 0, 160), r), count), Pages: make([][32]byte, 0, pages)}
	if whole {
		if cap(room) < len(p.Head)+count {
			room = make([]byte, 0, len(p.Head)+count)
		}
		p.Whole = room[:0]
		p.Whole = append(p.Whole, p.Head...)
		p.Labels = make([]byte, 0, pages*tree.PageHead)
	}
	first := pageKey(a.Object.Ino, a.Offset/pageSize)
	last := pageKey(a.Object.Ino, a.Offset/pageSize+uint64(pages)-1)
	v.Digests(first, last, func(k tree.Key, digest tree.Digest) bool {
		p.Pages = append(p.Pages, digest)
		if whole {
			p.Labels = tree.AppendPageHead(p.Labels, k)
		}
		return true
	})
	if len(p.Pages) != pages {
		return nil
	}
	if whole {
		v.Scan(first, last, func(_ tree.Key, page []byte) bool {
			p.Whole = append(p.Whole, page...)
			return true
		})
	}
	return p
}
