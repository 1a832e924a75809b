package billyfs

import (
	"sync"

	"bfsd/internal/core/fsop"
)

// readAhead notices that a file is read in sequence, by Read or ReadAt.
type readAhead struct {
	mu         sync.Mutex
	start, end int64 // of the reads in sequence so far
	fetched    int64 // the end of the last piece that was fetched for them
}

// next records a read, and returns the offset of a piece of fsop.IOMax bytes if one is due.
func (r *readAhead) next(offset int64, count int) (from int64, due bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if offset != r.end {
		r.start, r.fetched = offset, 0
	}
	r.end = offset + int64(count)
	if count >= fsop.PagedMin || offset-r.start < fsop.PagedMin || r.end <= r.fetched {
		return 0, false
	}
	from = max(r.fetched, offset/fsop.PageSize*fsop.PageSize)
	r.fetched = from + fsop.IOMax
	return from, true
}

// fetchAhead brings the next piece into the cache for a program that reads a large file in small
// steps. It drops the result, so each read is still answered under a read lease or by the replicas.
func (f *file) fetchAhead(offset int64, count int) {
	if from, due := f.ahead.next(offset, count); due {
		_ = f.call.do(&fsop.Read{Object: f.handle, Offset: uint64(from), Count: fsop.IOMax}) // the read meets any error again
	}
}
