package billyfs

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"

	"bfsd/fsstate/fsop"
)

// sequentialReads in a row start read-ahead, as do fsop.PagedMin bytes.
const sequentialReads = 16

// readAhead notices that a file is read in sequence, by Read or ReadAt.
type readAhead struct {
	kept atomic.Pointer[snapshotPiece]

	mu         sync.Mutex
	start, end int64 // of the reads in sequence so far
	reads      int   // their number
	fetched    int64 // the end of the last piece that was fetched for them
}

// snapshotPiece is a part of a file in a snapshot. The cache does not keep those for every user, and they never change.
type snapshotPiece struct {
	offset int64
	data   []byte
}

// next records a read, and returns the offset of a piece of fsop.IOMax bytes if one is due.
func (r *readAhead) next(offset int64, count int) (from int64, due bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if offset != r.end {
		r.start, r.reads, r.fetched = offset, 0, 0
	}
	r.end = offset + int64(count)
	r.reads++
	sequential := r.reads > sequentialReads || offset-r.start >= fsop.PagedMin
	if !sequential || count >= fsop.PagedMin || r.end <= r.fetched {
		return 0, false
	}
	from = max(r.fetched, offset/fsop.PageSize*fsop.PageSize)
	r.fetched = from + fsop.IOMax
	return from, true
}

// fetchAhead brings the next piece into the cache for a program that reads a file in small
// steps. Outside snapshots it drops the result, so each read is still answered under a read lease or
// by the replicas.
func (f *file) fetchAhead(offset int64, count int) {
	from, due := f.ahead.next(offset, count)
	if !due {
		return
	}
	r, err := Call[*fsop.ReadResult](f.call, &fsop.Read{Object: f.handle, Offset: uint64(from), Count: fsop.IOMax})
	if err == nil && f.handle.InSnapshot() { // the read meets any error again
		f.ahead.kept.Store(&snapshotPiece{from, r.Data})
	}
}

// readKept reports whether it could fill p from the piece that fetchAhead has kept.
func (f *file) readKept(p []byte, offset int64) bool {
	piece := f.ahead.kept.Load()
	if piece == nil || cmp.Or(context.Cause(f.fs.mount.life), f.fs.ctx().Err()) != nil {
		return false
	}
	start := offset - piece.offset
	if start < 0 || start > int64(len(piece.data)-len(p)) {
		return false
	}
	copy(p, piece.data[start:])
	return true
}
