package replica

import (
	"cmp"

	"bfsd/replica/internal/treestore"
	"bfsd/replica/store"
	"bfsd/replica/transfer"
	"bfsd/replica/wire"
)

// storage keeps the service's state in the store: it restores the state at the start (recover.go,
// spare.go, genesis.go), and lets pages leave memory (pages.go, kept.go).
//
// Only Open assigns the fields, so any goroutine may read them afterwards. From then on the outbox
// writes the log, and the holder of worker.writing writes the checkpoints. keeper and trees are set
// together, and only with cached, which is set only with store.
type storage struct {
	*incarnation
	store   *store.Store        // nil: durability memory
	damage  []store.DamageError // found in the store at the start
	partial Snapshot            // the stored state, if it is not that of the checkpoint
	joins   bool                // the replica began as a newcomer
	spare   spare
	syncs   syncTimes

	pageMemory uint64            // see Options
	cached     CachedService     // nil: the whole state stays in memory
	trees      TreeService       // nil: the store has no index
	keeper     *treestore.Keeper // guarded by worker.writing
	mends      mends
}

func newStorage(i *incarnation, o Options) *storage {
	st := &storage{incarnation: i, pageMemory: o.PageMemory}
	st.joins = o.Keys != nil && o.Keys.Self().Role == wire.RoleClient
	st.spare.patience = cmp.Or(o.ReadPatience, readPatience)
	st.mends = mends{incarnation: i, disk: st}
	return st
}

// founding reports whether a replica without a checkpoint starts from the cluster's first state.
// Otherwise it fetches one.
func (st *storage) founding() bool { return st.cluster.Epoch.Number == 0 && !st.joins }

// transferCache makes the cache for interrupted transfers: with the store, or in memory if there is
// none. A store with an index needs none.
func (st *storage) transferCache() *transfer.Cache {
	if st.keeper != nil {
		transfer.NewCache(st.store.TransferCache()).Clear() // an earlier release may have left it
		return transfer.NoCache()
	}
	if st.store == nil {
		return transfer.NewCache(nil, "")
	}
	return transfer.NewCache(st.store.TransferCache())
}

func (st *storage) closeStore() error {
	if st.store == nil {
		return nil
	}
	return st.store.Close()
}
