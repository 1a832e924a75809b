package replica

import (
	"context"

	"bfsd/replica/store"
	"bfsd/replica/transfer"
	"bfsd/replica/wire"
)

// CachedService is a Service that can do with a part of its state in memory.
//
// Deprecated: implement TreeService. Of the methods below it needs only CachePages, Away, Fetch and
// Stored to work.
type CachedService interface {
	Service
	// CachePages makes the service keep only so many bytes of stored pages in memory. Load must get the stored pairs after that. If a
	// stored page is lost, the service panics with a LostPage.
	CachePages(stored PageStore, bytes uint64)
	// Away reports whether an operation needs pages that are not in memory, for the digest of its result or the whole result.
	Away(op []byte, whole bool) bool
	// Fetch reads the pages that an operation needs into memory. It may run on any goroutine.
	Fetch(s Snapshot, op []byte)
	// Stored says that the store has a snapshot, whose Root is known.
	Stored(s Snapshot)
	// Summaries emits, as Snapshot.Diff does, what LoadStored needs of the pages that may leave memory.
	Summaries(s, since Snapshot, emit func(key, summary []byte) error) error
	// LoadStored is Load for the summaries of a state, and for all its pairs that have none.
	LoadStored(summaries, pairs Pairs) error
	// RestoreSince is Restore that gives each the changes since a stored state, as Snapshot.Diff does.
	RestoreSince(since Snapshot, root wire.Digest, fetch transfer.Fetch, kept func(bytes uint64), each func(key, value []byte) error) error
	// KeyAt returns the key before which a state has so many bytes of pairs, or the last one.
	KeyAt(s Snapshot, bytes uint64) []byte
	// Path returns the digests of the tree nodes from a state's root to the pair with a key.
	Path(s Snapshot, key []byte) []wire.Digest
	// Between emits, as Snapshot.Diff does, all pairs from one key to another, both included. The keys may be beginnings of keys. The
	// error is a LostPage if one is lost.
	Between(s Snapshot, from, to []byte, emit func(key, value []byte) error) error
}

// pagedLayout is wholeLayout for a service whose stored pages may leave memory.
type pagedLayout struct {
	wholeLayout
	cached CachedService
}

func (l pagedLayout) fill(pairs Pairs, meta store.Meta) (s Snapshot, unwritten bool, err error) {
	if s, unwritten, err = l.wholeLayout.fill(pairs, meta); err == nil {
		l.cached.Stored(s)
	}
	return s, unwritten, err
}

func (l pagedLayout) maintain(ctx context.Context, w *worker) {
	l.scrub(ctx, w.states, func(s Snapshot, after uint64) ([]byte, error) {
		key := l.cached.KeyAt(s, after)
		return key, l.store.Scrub(key, scrubStep) //nolint:staticcheck,nolintlint // it remains for this layout
	})
}

func (l pagedLayout) stored(w *worker, s Snapshot) {
	l.cached.Stored(s)
	if err := w.dropVersions(); err != nil {
		w.storeFailed(err)
	}
}

func (pagedLayout) streams(w *worker, seq wire.Seq) bool { return w.persisted == nil || seq > w.at }

func (l pagedLayout) fetch(ctx context.Context, w *worker, meta store.Meta, d *transfer.Fetcher) (Snapshot, error) {
	if w.persisted == nil {
		return l.wholeLayout.fetch(ctx, w, meta, d)
	}
	return l.stream(ctx, meta, false, d, func(root wire.Digest, fetch transfer.Fetch, kept func(uint64), each func(key, value []byte) error) error {
		return l.cached.RestoreSince(w.persisted, root, fetch, kept, each)
	})
}

func (l pagedLayout) repair(w *worker, key []byte, why error) {
	if w.persisted == nil {
		return // the next checkpoint replaces everything
	}
	pages := func(from, to []byte, emit func(key, value []byte) error) error {
		return l.cached.Between(w.persisted, from, to, emit)
	}
	wrote, err := l.store.Rewrite(key, why, pages) //nolint:staticcheck,nolintlint // it remains for this layout
	w.repaired(why, wrote, err)
}
