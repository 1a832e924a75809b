package fsstate

import "slices"

// AheadMax bounds what a Copy keeps of large files, in bytes. It has room for several readers, each some pieces ahead.
const AheadMax = 16 << 20

// piece is a part of a large file that somebody is about to read.
type piece struct {
	ino, from, to uint64
	data          []byte // from the first byte to the last; it never changes
}

// LargeFile returns the size of a file whose contents come in pieces (LearnPiece), and what a reader depends on. The size is 0 if the
// file is small or unknown.
func (c *Copy) LargeFile(ino uint64) (size uint64, on Relative) {
	n, known := c.inode(ino)
	if !known || n.Type != TypeRegular || n.Size <= ContentsMax {
		return 0, on
	}
	return n.Size, Relative{Ino: n.Ino, Parent: n.Parent}
}

// LearnPiece takes the result of reading a part of a large file, and drops the oldest parts if there are too many. The copy keeps the
// result. may decides whether the copy takes it. No change to the file may be in flight, because all its pieces count as one object.
func (c *Copy) LearnPiece(a *Read, r *ReadResult, may func(ino uint64) bool) {
	if r.Status != OK || r.Attr == nil || r.Attr.Size <= ContentsMax || len(r.Data) == 0 || !may(Contents(a.Object.Ino)) {
		return
	}
	c.ahead = append(c.ahead, piece{a.Object.Ino, a.Offset, a.Offset + uint64(len(r.Data)), r.Data})
	size := 0
	for i := range c.ahead {
		size += len(c.ahead[i].data)
	}
	drop := 0
	for ; size > AheadMax; drop++ {
		size -= len(c.ahead[drop].data)
	}
	c.ahead = slices.Delete(c.ahead, 0, drop)
}

// hasPieces reports whether the copy has a part of a file.
func (c *Copy) hasPieces(ino uint64) bool {
	return slices.ContainsFunc(c.ahead, func(p piece) bool { return p.ino == ino })
}

// HasPiece reports whether the copy has a part of a large file.
func (c *Copy) HasPiece(ino, from, to uint64) bool {
	for from < to {
		i := c.pieceAt(ino, from)
		if i < 0 {
			return false
		}
		from = c.ahead[i].to
	}
	return true
}

// pieceAt returns the index of a piece with a file's byte at offset, or -1.
func (c *Copy) pieceAt(ino, offset uint64) int {
	return slices.IndexFunc(c.ahead, func(p piece) bool { return p.ino == ino && p.from <= offset && offset < p.to })
}

func (c *Copy) dropPieces(ino uint64) {
	c.ahead = slices.DeleteFunc(c.ahead, func(p piece) bool { return p.ino == ino })
}

// Piece returns count bytes of a file at offset if a single piece has them, otherwise nil.
func (c partial) Piece(ino, offset, count uint64) []byte {
	i := c.pieceAt(ino, offset)
	if i < 0 || c.ahead[i].to < offset+count {
		return nil
	}
	from := offset - c.ahead[i].from
	return c.ahead[i].data[from : from+count : from+count]
}

// ReadPieces copies a file's bytes at offset to data, and reports whether the copy has them all.
func (c partial) ReadPieces(ino, offset uint64, data []byte) bool {
	for len(data) > 0 {
		i := c.pieceAt(ino, offset)
		if i < 0 {
			return false
		}
		n := copy(data, c.ahead[i].data[offset-c.ahead[i].from:])
		data, offset = data[n:], offset+uint64(n)
	}
	return true
}
