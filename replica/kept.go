package replica

import (
	"context"
	"errors"
	"fmt"

	"bfsd/internal/tree"
	"bfsd/replica/internal/treestore"
	"bfsd/replica/observe"
	"bfsd/replica/store"
	"bfsd/replica/transfer"
	"bfsd/replica/wire"
)

// TreeService is a CachedService whose state is a tree of this module. The node keeps that tree in its store (package treestore), so any part may leave
// memory, and a start reads only the root. It then uses neither Load nor Restore.
type TreeService interface {
	CachedService
	// PageCache returns the cache that CachePages has made.
	PageCache() *tree.PageCache
	// Tree returns the tree of a snapshot.
	Tree(s Snapshot) *tree.Snapshot
	// Become replaces the state by a tree's. An error leaves the old state.
	Become(t *tree.Snapshot) error
	// RulesOf returns the rules of a state of which a tree has a part; 0 if that does not tell.
	RulesOf(t *tree.Snapshot) uint32
}

// errUnfinished says that a state transfer has replaced parts of the stored checkpoint, or is to bring those that an earlier start found damaged.
var errUnfinished = errors.New("the store has parts of a state, and waits for the rest")

// openTree makes the stored checkpoint the service's state, unless the store has only parts of it.
func (st *storage) openTree(meta store.Meta) error {
	t, err := st.keeper.Open(meta.Root)
	if t != nil && t.Root() != meta.Root {
		return errUnfinished
	}
	if t == nil && !store.IsUnread(err) {
		st.log.Info("the store has no usable index, so all files are read once", "replica", st.self, "err", err)
		st.loading.Begin(observe.RejoinLoading, meta.Size)
		t, err = st.keeper.Rebuild(meta.Root, st.loading.Pages)
	}
	if err != nil {
		return err
	}
	if root := t.Root(); root != meta.Root {
		return fmt.Errorf("their root is %x, the certificate says %x", root[:], meta.Root[:])
	}
	return st.trees.Become(t)
}

// transferReserve is the free disk space that a transfer leaves if it can, for the log and the database's rewriting.
const transferReserve = 1 << 30

// errNoRoom ends a transfer that replaces more than the disk may keep of the old state.
var errNoRoom = errors.New("the disk has no room for the old state beside the new one")

// fetchTree is worker.restore for a TreeService. The caller holds writing. The service keeps its old state until the new one is complete, and
// finds it in a kept version of the store.
func (w *worker) fetchTree(ctx context.Context, meta store.Meta, d *transfer.Fetcher) (Snapshot, error) {
	own := w.service.Snapshot()
	defer own.Release()
	var t *tree.Snapshot
	err := d.Restore(ctx, func(fetch transfer.Fetch, kept func(bytes uint64)) (err error) {
		var wanted []wire.Digest
		var nodes []tree.Node
		t, err = w.disk.keeper.Fetch(w.disk.trees.Tree(own), meta.Root, func(more []tree.Digest) ([]tree.Node, error) {
			wanted, nodes = wanted[:0], nodes[:0]
			for _, digest := range more {
				wanted = append(wanted, digest)
			}
			got, err := fetch(wanted)
			for _, node := range got {
				nodes = append(nodes, tree.Node{Digest: node.Digest, Encoding: node.Encoding})
			}
			return nodes, err
		}, kept, w.makeRoom)
		return err
	})
	if err == nil {
		err = w.disk.trees.Become(t)
	}
	if err == nil {
		err = w.disk.keeper.Commit(meta, t)
	}
	switch {
	case err == nil:
		return w.service.Snapshot(), nil
	case errors.Is(err, errNoRoom):
		w.log.Warn("the replica gives up its old state, starts anew, and goes on fetching", "replica", w.self, "why", err)
		w.startAnew()
		<-ctx.Done() // another try would fill the disk further
	case errors.As(err, new(treestore.WriteError)):
		w.storeFailed(err)
	}
	return nil, err
}

// makeRoom frees what a step of a transfer has replaced. The caller holds writing.
func (w *worker) makeRoom() error {
	for more := true; more; {
		var err error
		if more, err = w.tidyStep(); err != nil {
			w.storeFailed(err)
			return err
		}
	}
	if w.disk.store.KeepsTooMuch() && w.disk.store.Usage().Free < transferReserve {
		return errNoRoom
	}
	return nil
}

// tidy frees the blocks of removed files, in steps between the worker's other jobs. The caller holds writing.
func (w *worker) tidy() {
	more, err := w.tidyStep()
	if err != nil {
		w.storeFailed(err)
	} else if more && !w.tidies {
		w.tidies = true
		w.jobs.Do(w.goOnTidying)
	}
}

// tidyStep does a bounded part of that. Blocks that the last step has freed may have taken the kept versions over their budget.
func (w *worker) tidyStep() (more bool, err error) {
	if err := w.dropVersions(); err != nil {
		return false, err
	}
	return w.disk.store.Tidy()
}

func (w *worker) goOnTidying() {
	w.writing.Lock()
	defer w.writing.Unlock()
	w.tidies = false
	select {
	case <-w.done: // the next start goes on
	default:
		w.tidy()
	}
}

// placeOf returns a key on the way to a node that a transfer waits for; nil if the service does not tell. toStore says whether fetchTree waits.
func (st *storage) placeOf(d wire.Digest, toStore bool) []byte {
	if toStore {
		return st.keeper.Place(d)
	}
	return st.service.Place(d)
}

// fillTree is loadGenesis for a TreeService, and stores the state.
func (st *storage) fillTree(pairs Pairs, meta store.Meta) (Snapshot, error) {
	t, err := st.keeper.Fill(pairs)
	if err != nil {
		return nil, err
	}
	if root := t.Root(); root != meta.Root {
		return nil, modifiedGenesis(root, meta.Root)
	}
	if err := st.trees.Become(t); err != nil {
		return nil, err
	}
	return st.service.Snapshot(), st.keeper.Commit(meta, t)
}
