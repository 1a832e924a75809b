package fsclient_test

import (
	"testing"

	"bfsd/fsstate"
	"bfsd/fsstate/fsop"
	"bfsd/internal/test/tier"
	"bfsd/internal/test/world"
)

const (
	scanPiece  = fsop.IOMax
	scanPieces = 64
	// hugeBytes exceeds every cache.
	hugeBytes = 1 << 30
)

func TestAScanOfAHugeFileTakesLittleOfTheCache(t *testing.T) {
	tier.Long(t)
	undisturbed(t, func(t *testing.T, w *world.World) {
		f := cachingBackend(w, "a")
		wantReadAhead(w, f, largeFile(w, f, "huge", hugeBytes), scanPieces, scanPiece, scanPieces*3/4)
		if kept := f.Stats().PageBytes; kept > 2*fsstate.AheadMax {
			t.Errorf("a scan of %d MiB leaves %d MiB in the cache", scanPieces, kept>>20)
		}
	})
}

func TestAScanOfAFileThatFitsKeepsIt(t *testing.T) {
	tier.Long(t)
	undisturbed(t, func(t *testing.T, w *world.World) {
		f := cachingBackend(w, "a")
		file := largeFile(w, f, "large", scanPieces*scanPiece)
		readPieces(w, f, file, scanPieces, scanPiece)
		before := f.Sent()
		readPieces(w, f, file, scanPieces, scanPiece)
		if again := f.Sent() - before; again > scanPieces/8 {
			t.Errorf("a second scan of %d pieces takes %d calls to the replicas", scanPieces, again)
		}
	})
}

// Two clients of one gateway copy the same image, and one has begun later.
func TestAScanKeepsItsPagesForAReaderBehindIt(t *testing.T) {
	tier.Long(t)
	undisturbed(t, func(t *testing.T, w *world.World) {
		const lead = 24 // pieces
		f := cachingBackend(w, "a")
		file := largeFile(w, f, "huge", hugeBytes)
		readPieces(w, f, file, lead, scanPiece)
		before := f.Sent()
		for at := range uint64(scanPieces) {
			for _, piece := range []uint64{at + lead, at} {
				call[*fsop.ReadResult](w.Context(), t, f, &fsop.Read{Object: file, Offset: piece * scanPiece, Count: scanPiece})
			}
		}
		if calls := f.Sent() - before; calls > scanPieces+lead {
			t.Errorf("two readers of %d pieces each take %d calls to the replicas", scanPieces, calls)
		}
	})
}
