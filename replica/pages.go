package replica

import (
	"bfsd/internal/tree"
	"bfsd/replica/internal/treestore"
	"bfsd/replica/store"
	"bfsd/replica/transfer"
	"bfsd/replica/wire"
)

// A service's state may be larger than memory. Pages that the store has may then leave memory, and the service reads them again when
// it needs them. Snapshots that peers fetch need pages of earlier checkpoints, so the store keeps those as long as such a snapshot.

// CachedService is a Service that can do with a part of its state in memory.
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

// PageStore has the pairs of the stored checkpoints. Its methods are safe on any goroutine.
type PageStore interface {
	// Pairs calls yield for the pairs of a checkpoint from one key to another, both included, in key order, until it returns false. Version
	// 0 is the newest checkpoint; older is the version before, 0 if there is none. If the first key is missing, there may be no pairs at all.
	Pairs(version uint64, from, to []byte, yield func(key, value []byte) bool) (older uint64, err error)
	// Mend returns the tree node that has a pair which Pairs does not give as it was, because of why; nil if it was not to be had. Then
	// again says whether it is worth another try, with Pairs first.
	Mend(key []byte, digest wire.Digest, why error) (node []byte, again bool)
}

// LostPage is the value of a panic of a CachedService.
type LostPage interface {
	error
	LostPage() (key []byte)
}

// cachePages lets pages leave memory. Those of the service's state must be in the store from here on, unless they are not Stored.
func (st *storage) cachePages() {
	if cached := st.service.offers().cached; cached != nil && st.pageMemory > 0 {
		st.store.KeepVersions()
		st.cached = cached
		cached.CachePages(&st.mends, st.pageMemory)
		if st.trees = st.service.offers().trees; st.trees != nil {
			st.keeper = treestore.New(st.store, st.trees.PageCache(), st.pageMemory)
			st.keeper.RulesOf = func(t *tree.Snapshot) uint32 { return min(st.trees.RulesOf(t), st.service.SupportedRules()) }
		}
	}
}

// checkpoint stores a state. since is the stored one; nil: none is.
func (st *storage) checkpoint(meta store.Meta, s, since Snapshot) error {
	if st.keeper != nil {
		return st.keeper.Commit(meta, st.trees.Tree(s))
	}
	return st.store.Checkpoint(meta, since == nil, func(emit func(key, value []byte) error) error { return s.Diff(since, emit) }, nil)
}

// load fills the service from the stored checkpoint.
func (st *storage) load(meta store.Meta) error {
	if st.keeper != nil {
		return st.openTree(meta)
	}
	return st.service.Load(st.loading.Pages(st.store.Pages))
}

// stored says that the store has a state, and drops the earlier ones that nobody needs.
func (w *worker) stored(s Snapshot) error {
	if w.disk.cached == nil {
		return nil
	}
	w.disk.cached.Stored(s)
	return w.dropVersions()
}

// dropVersions drops the earlier states that nobody needs, and then the oldest ones that peers may fetch, while they take too much of the disk.
func (w *worker) dropVersions() error {
	for {
		if err := w.disk.store.DropVersions(w.states.Pinned); err != nil || !w.disk.store.KeepsTooMuch() {
			return err
		}
		oldest, ok := w.states.Unpin()
		if !ok {
			return nil
		}
		oldest.Release()
	}
}

// stopAtLostPage ends a panic about a page that no replica has any more as it was. The replica then starts anew: it finds out what its
// state lacks, and fetches a newer one.
func (st *storage) stopAtLostPage() {
	switch lost := recover().(type) {
	case nil:
	case LostPage:
		st.log.Error("a page of a file is lost; the replica starts anew, and fetches the newest state", "replica", st.self, "err", lost)
		if err := st.store.DoubtIndex(); err != nil {
			st.storeFailed(err)
		}
		st.startAnew()
	default:
		panic(lost)
	}
}
