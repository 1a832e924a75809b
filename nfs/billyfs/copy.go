package billyfs

import (
	"io"
	"sync"

	"bfsd/fsstate/fsop"
)

// io.Copy works in pieces of 32 KiB, and each would wait for the replicas.

// WriteTo implements io.WriterTo.
func (f *file) WriteTo(w io.Writer) (int64, error) { return copyInLargePieces(w, f) }

// ReadFrom implements io.ReaderFrom. It writes what each Read gives, and gathers nothing: the next
// Read may block, and hold back bytes or the error of a write.
func (f *file) ReadFrom(r io.Reader) (int64, error) { return copyInLargePieces(f, r) }

var pieces = sync.Pool{New: func() any { return new([fsop.IOMax]byte) }}

func copyInLargePieces(w io.Writer, r io.Reader) (int64, error) {
	piece := pieces.Get().(*[fsop.IOMax]byte)
	defer pieces.Put(piece)
	return io.CopyBuffer(struct{ io.Writer }{w}, struct{ io.Reader }{r}, piece[:])
}
