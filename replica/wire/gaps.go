package wire

import (
	"bytes"

	"bfsd/internal/base/buffer"
	"bfsd/internal/base/msgpack"
)

// Gap is whole pages that belong at an offset of an encoding, and were not copied there.
type Gap struct {
	Offset int
	Pages  []byte
	In     *buffer.Buffer // has them; whoever keeps them must hold it
}

// AppendBodies appends the encoding of a []Body, without the requests' pages.
func AppendBodies(b []byte, requests []*Request) ([]byte, []Gap) {
	var gaps []Gap
	b = msgpack.AppendArray(b, len(requests))
	for _, r := range requests {
		body := r.body()
		head := len(body) - len(r.pages.Digests)*PageSize
		b = append(msgpack.AppendBinHeader(msgpack.AppendArray(b, 2), len(body)), body[:head]...)
		if head < len(body) {
			gaps = append(gaps, Gap{len(b), body[head:], r.in})
		}
		b = appendMACs(b, r.Auth)
	}
	return b, gaps
}

// FillGaps returns the whole encoding. The gaps are in order.
func FillGaps(b []byte, gaps []Gap) []byte {
	if len(gaps) == 0 {
		return b
	}
	parts, done := [][]byte(nil), 0
	for _, g := range gaps {
		parts, done = append(parts, b[done:g.Offset], g.Pages), g.Offset
	}
	return bytes.Join(append(parts, b[done:]), nil)
}
