package store

import (
	"encoding/binary"

	"bfsd/internal/base/buffer"
)

// held is the changes that wait for a checkpoint's commit. A large file has one for each page, so
// they lie in buffers that are used again. Each is three strings with their lengths: key, end and value.
type held struct {
	pieces  [][]byte
	buffers []*buffer.Buffer
}

// add copies a change.
func (h *held) add(g page) {
	size, last := len(g.key)+len(g.end)+len(g.value)+3*binary.MaxVarintLen32, len(h.pieces)-1
	if last < 0 || len(h.pieces[last])+size > cap(h.pieces[last]) {
		piece, in := buffer.Make(max(size, buffer.Least))
		h.pieces, h.buffers = append(h.pieces, piece[:0]), append(h.buffers, in)
		last++
	}
	for _, s := range [...][]byte{g.key, g.end, g.value} {
		length := uint64(0) // of nil
		if s != nil {
			length = uint64(len(s)) + 1
		}
		h.pieces[last] = append(binary.AppendUvarint(h.pieces[last], length), s...)
	}
}

// each calls do for the changes in their order, until it fails. They are valid until release.
func (h *held) each(do func(page) error) error {
	for _, rest := range h.pieces {
		next := func() (s []byte) {
			length, n := binary.Uvarint(rest)
			rest = rest[n:]
			if length > 0 {
				s, rest = rest[:length-1], rest[length-1:]
			}
			return s
		}
		for len(rest) > 0 {
			if err := do(page{key: next(), end: next(), value: next()}); err != nil {
				return err
			}
		}
	}
	return nil
}

// release drops all changes.
func (h *held) release() {
	for _, in := range h.buffers {
		in.Release()
	}
	*h = held{}
}
