package fsstate

import (
	"bytes"

	"bfsd/fsstate/fsop"
)

// AheadMax is the memory that readers of large files need, in bytes: it has room for several, each
// some pieces ahead. A Cache keeps as much of large files, unless LimitPieces says otherwise.
const AheadMax = 16 << 20

// pieceMin is the size of the smallest read that a Cache keeps: a sector. Smaller ones would be mostly
// index.
const pieceMin = 512

// LargeFile returns the size of a file whose contents come in pieces (LearnPiece), and what a reader depends on. The size is 0 if the
// file is small or unknown.
func (c *Cache) LargeFile(ino uint64) (size uint64, on fsop.Relative) {
	if o := c.past.objects[ino]; o != nil && o.size > ContentsMax {
		return o.size, fsop.Relative{Ino: ino, Parent: ino}
	}
	n, known := c.inode(ino)
	if !known || n.Type != fsop.TypeRegular || n.Size <= ContentsMax {
		return 0, on
	}
	return n.Size, fsop.Relative{Ino: n.Ino, Parent: n.Parent}
}

// IsPiece reports whether the result of a read is one for LearnPiece.
func IsPiece(a *fsop.Read, r *fsop.ReadResult) bool {
	if r.Status != fsop.OK || r.Attr == nil || r.Attr.Size <= ContentsMax {
		return false
	}
	live := !a.Object.InSnapshot() && r.Attr.Nlink > 0
	return live && worthKeeping(r)
}

func worthKeeping(r *fsop.ReadResult) bool {
	return len(r.Data) >= pieceMin || (r.EOF && len(r.Data) > 0)
}

// LearnPiece takes the result of reading a part of a large file, and drops the parts that were used
// least recently if there are too many. The cache keeps the result. may decides whether the cache
// takes it. The result must show all changes to the file that Apply has taken.
func (c *Cache) LearnPiece(a *fsop.Read, r *fsop.ReadResult, may func(ino uint64) bool) {
	if IsPiece(a, r) && may(Contents(a.Object.Ino)) {
		c.keepPiece(a, r)
	}
}

func (c *Cache) keepPiece(a *fsop.Read, r *fsop.ReadResult) {
	ino, size := a.Object.Ino, uint64(len(r.Data))
	if c.HasPiece(ino, a.Offset, a.Offset+size) {
		return
	}
	// The data lie in the frame of a reply, with its head and the labels of its pages. Go rounds a
	// large allocation up to 8 KiB. Beside small data all that is much, and a copy is cheap.
	data, memory := r.Data, size+size/128+(9<<10)
	if size < fsop.PagedMin {
		data = bytes.Clone(data)
		memory = uint64(cap(data))
	}
	c.pieces.Add(ino, a.Offset, data, memory)
	c.pieces.Shrink(c.piecesMax)
}

// LimitPieces sets the memory for parts of large files, in bytes, and drops what exceeds it.
func (c *Cache) LimitPieces(most uint64) {
	c.piecesMax = most
	c.pieces.Shrink(most)
}

// EvictPieces drops a range of a file that is larger than the memory for pieces. It leaves other
// files alone.
func (c *Cache) EvictPieces(ino, from, to uint64) {
	if size, _ := c.LargeFile(ino); size > c.piecesMax {
		c.pieces.Cut(ino, from, to)
	}
}

// PieceBytes returns the memory that parts of large files take. Size does not count it.
func (c *Cache) PieceBytes() uint64 { return c.pieces.Bytes() }

// HasPiece reports whether the cache has a part of a large file.
func (c *Cache) HasPiece(ino, from, to uint64) bool { return c.pieces.Has(ino, from, to) }

// dropWritten drops the pages that a Write or a bundle of them may have changed. Any of its writes may
// have failed, and the order among changes does not matter. Whole pages go, so that tiny writes
// cannot split a piece into more extents than its memory accounts for.
func (c *Cache) dropWritten(ino uint64, op *fsop.Op) {
	if !c.pieces.Holds(ino) {
		return
	}
	writes := fsop.Bundled(op)
	if writes == nil {
		writes = []*fsop.Op{op}
	}
	for _, each := range writes {
		w := each.Args.(*fsop.Write)
		if w.Offset > fsop.SizeMax { // it has failed, or appended, which changes no byte of a piece
			continue
		}
		end := w.Offset + uint64(len(w.Data)) + fsop.PageSize - 1
		c.pieces.Cut(ino, w.Offset/fsop.PageSize*fsop.PageSize, end/fsop.PageSize*fsop.PageSize)
	}
}

// Piece returns count bytes of a file at offset if a single piece has them, otherwise nil.
func (c partial) Piece(ino, offset, count uint64) []byte { return c.pieces.Slice(ino, offset, count) }

// ReadPieces copies a file's bytes at offset to data, and reports whether the cache has them all.
func (c partial) ReadPieces(ino, offset uint64, data []byte) bool {
	return c.pieces.Read(ino, offset, data)
}
