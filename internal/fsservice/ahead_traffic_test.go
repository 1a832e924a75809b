package fsservice

import (
	"fmt"
	"testing"

	"bfsd/fsstate"
	"bfsd/internal/test/simtime"
	"bfsd/internal/test/tier"
	"bfsd/replica/promise"
)

// largeFile makes a file of so many pieces, which are holes, and has the copy know it.
func largeFile(t *testing.T, f *Follower, name string, size uint64) fsstate.Handle {
	t.Helper()
	ctx := t.Context()
	root := call[*fsstate.LookupResult](ctx, t, f, &fsstate.Resolve{Path: "/"}).Object
	file := call[*fsstate.CreateResult](ctx, t, f, &fsstate.Create{Dir: root, Name: name, Set: fsstate.SetAttrs{Size: &size}}).Object
	f.follows(ctx, t, file)
	return file
}

// readPieces reads a file from front to back.
func readPieces(t *testing.T, f *Follower, file fsstate.Handle, pieces uint64, size uint32) {
	t.Helper()
	for at := range pieces {
		call[*fsstate.ReadResult](t.Context(), t, f, &fsstate.Read{Object: file, Offset: at * uint64(size), Count: size})
	}
}

// undisturbed repeats a measurement until it is as wanted, at most ten times, and reports the last complaint. On a busy machine promises
// run out and pieces come late, which spoils some runs.
func undisturbed(t *testing.T, measure func() (complaint string)) {
	t.Helper()
	complaint := ""
	for range 10 {
		if complaint = measure(); complaint == "" {
			return
		}
	}
	t.Error(complaint)
}

// wantReadAhead reads a file from front to back, and wants the copy to answer at least so many of the reads.
func wantReadAhead(t *testing.T, f *Follower, file fsstate.Handle, pieces uint64, size uint32, least uint64) {
	t.Helper()
	undisturbed(t, func() string {
		before := f.Stats().Answered
		readPieces(t, f, file, pieces, size)
		if answered := f.Stats().Answered - before; answered < least {
			return fmt.Sprintf("the copy answered %d of %d reads", answered, pieces)
		}
		return ""
	})
}

// A file with two names is read ahead like any other.
func TestAGatewayReadsHardLinksAhead(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		f := followed(t, "a")[0]
		ctx := t.Context()
		const piece, pieces = 128 << 10, 40
		file := largeFile(t, f, "file", pieces*piece)
		root := call[*fsstate.LookupResult](ctx, t, f, &fsstate.Resolve{Path: "/"}).Object
		call[*fsstate.LinkResult](ctx, t, f, &fsstate.Link{Object: file, Dir: root, Name: "link"})
		f.follows(ctx, t, file)
		wantReadAhead(t, f, file, pieces, piece, pieces*3/4)
	})
}

// While a gateway's own change to a file is in flight, the copy cannot take its pieces, so nobody asks for them.
func TestAFileThatChangesIsNotReadAhead(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		f := followed(t, "a")[0]
		const piece, pieces = 128 << 10, 20
		file := largeFile(t, f, "file", pieces*piece)
		f.mu.Lock()
		f.ledger.Begin([]promise.Object{promise.Object(file.Ino)})
		f.mu.Unlock()
		undisturbed(t, func() string {
			before := f.client.Stats().Invoked
			readPieces(t, f, file, pieces, piece)
			if calls := f.client.Stats().Invoked - before; calls > pieces {
				return fmt.Sprintf("%d reads take %d calls to the replicas", pieces, calls)
			}
			return ""
		})
	})
}

// While the group has the rules of an earlier release, the copy answers nothing, so no piece is read twice.
func TestNothingIsReadAheadUnderEarlierRules(t *testing.T) {
	tier.Long(t)
	f := followed(t, "a")[0]
	const piece = 128 << 10
	const pieces = 2 * fsstate.AheadMax / piece // so that none is in the copy from the time before
	file := largeFile(t, f, "file", pieces*piece)
	undisturbed(t, func() string {
		f.mu.Lock()
		f.dumb = true
		f.mu.Unlock()
		before := f.client.Stats().Invoked
		readPieces(t, f, file, pieces, piece)
		if calls := f.client.Stats().Invoked - before; calls > pieces {
			return fmt.Sprintf("%d reads take %d calls to the replicas", pieces, calls)
		}
		return ""
	})
}

// Kernel clients learn a file's attributes from each READ, so they send no GETATTR while they read.
func TestReadingAheadGoesOnAfterAnothersChange(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		both := followed(t, "a", "b")
		f := both[0]
		ctx := t.Context()
		const piece, pieces = 128 << 10, 40
		file := largeFile(t, f, "file", pieces*piece)
		root := call[*fsstate.LookupResult](ctx, t, f, &fsstate.Resolve{Path: "/"}).Object
		call[*fsstate.CreateResult](ctx, t, both[1], &fsstate.Mkdir{Dir: root, Name: "dir"})
		f.follows(ctx, t, root)
		wantReadAhead(t, f, file, pieces, piece, pieces/2)
	})
}

// Many readers at a time do not push each other's pieces out of the copy before these are read.
func TestManyReadersGetTheirPieces(t *testing.T) {
	tier.Long(t)
	f := followed(t, "a")[0]
	ctx := t.Context()
	const piece, pieces = fsstate.IOMax, 12
	var files []fsstate.Handle
	for _, name := range []string{"a", "b", "c", "d", "e", "f", "g", "h"} {
		files = append(files, largeFile(t, f, name, pieces*piece))
	}
	undisturbed(t, func() string {
		answered, calls := f.Stats().Answered, f.client.Stats().Invoked
		for at := range uint64(pieces) {
			for _, file := range files {
				call[*fsstate.ReadResult](ctx, t, f, &fsstate.Read{Object: file, Offset: at * piece, Count: piece})
			}
		}
		answered, calls = f.Stats().Answered-answered, f.client.Stats().Invoked-calls
		if reads := uint64(pieces * len(files)); calls > reads*5/4 {
			return fmt.Sprintf("%d reads take %d calls to the replicas; the copy answered %d", reads, calls, answered)
		}
		return ""
	})
}

// A second reader of a file gets what the copy has, without calls to the replicas.
func TestAFileIsReadAheadOnce(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		f := followed(t, "a")[0]
		const piece, pieces = 128 << 10, 40
		file := largeFile(t, f, "file", pieces*piece)
		read := func() uint64 {
			before := f.client.Stats().Invoked
			readPieces(t, f, file, pieces, piece)
			return f.client.Stats().Invoked - before
		}
		undisturbed(t, func() string {
			read()
			if again := read(); again > pieces/4 {
				return fmt.Sprintf("%d reads of what the copy has take %d calls to the replicas", pieces, again)
			}
			return ""
		})
	})
}
