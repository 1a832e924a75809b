package store

import (
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// A search reads one block of a table on each level, so blocks are small. The service caches pages;
// Pebble's cache is for what searches share: the tables' indexes, and the upper levels.
const (
	tableBlockSize = 5 << 10 // more than a page, so that those in tables share blocks
	cacheSize      = 32 << 20
	// cacheAge is for how long a cached block may hide a damaged sector from the scrub.
	cacheAge = time.Minute
)

// emptyCache makes the next reads see the disk.
func (s *Store) emptyCache() {
	now := time.Now()
	s.emptied.Store(&now)
	release := s.options.Cache.Reserve(int(s.options.Cache.MaxSize()))
	release()
}

// readingAhead is a file system on which the kernel reads ahead where reads follow each other.
// Pebble turns that off, and does it only within one search.
type readingAhead struct{ vfs.FS }

func (r readingAhead) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	if slices.Contains(opts, vfs.RandomReadsOption) {
		opts = nil
	}
	return r.FS.Open(name, opts...)
}
