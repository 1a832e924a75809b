package replica

import (
	"context"
	"time"

	"bfsd/replica/internal/eventloop"
	"bfsd/replica/pbft"
	"bfsd/replica/store"
	"bfsd/replica/transfer"
	"bfsd/replica/wire"
)

// worker does slow work outside the event loop, in order, on one goroutine: it hashes snapshots
// and writes checkpoints.
//
// The protocol bounds the queue: jobs come once per checkpoint interval, and the window holds two
// intervals. The fetcher's goroutine takes writing, too. The loop does so only in
// machine.Rejoined, while no state is being fetched.
type worker struct {
	*incarnation
	disk   *storage
	states *transfer.States[Snapshot]
	cache  *transfer.Cache // nodes that interrupted transfers have left
	jobs   *eventloop.Queue

	writing   lock     // guards writes to the store except the log, and the three fields below
	persisted Snapshot // the state stored as pages; nil: none
	at        wire.Seq // its sequence number
	tidies    bool     // a job will go on freeing blocks
}

// lock is a mutex for long work. Unlike with a sync.Mutex, simulated time passes while a goroutine waits for it (package
// world).
type lock chan struct{}

func (l lock) Lock()   { l <- struct{}{} }
func (l lock) Unlock() { <-l }

// lockUntil is Lock that gives up when ctx ends.
func (l lock) lockUntil(ctx context.Context) error {
	select {
	case l <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func newWorker(disk *storage, states *transfer.States[Snapshot]) *worker {
	w := &worker{incarnation: disk.incarnation, disk: disk, states: states, cache: disk.transferCache(), writing: make(lock, 1)}
	if stable, ok := states.Newest(); ok {
		w.persisted, w.at = stable.State, stable.At.Seq
	} else {
		w.persisted = disk.partial
	}
	w.jobs = eventloop.NewQueue(disk.stopAtLostPage)
	return w
}

// await runs a job after those that are queued, and waits for it. The job runs even if ctx ends:
// the loop cancels transfers, and must not wait here, because the worker may be waiting for the loop.
func (w *worker) await(ctx context.Context, job func() error) error {
	result := make(chan error, 1)
	w.jobs.Do(func() { result <- job() })
	select {
	case err := <-result:
		return err
	case <-w.jobs.Done(): // a lost page has ended the worker
		return ErrReopen
	case <-ctx.Done():
		return ctx.Err()
	}
}

// transfer fetches a checkpoint, and makes it the stable state. The caller has exclusive use of the
// service.
func (w *worker) transfer(ctx context.Context, e pbft.FetchState, d *transfer.Fetcher, toTree *bool) error {
	w.observer.Fetching(&d.Progress, e.Seq)
	s, written, err := w.fetch(ctx, e, d, toTree)
	w.observer.Fetched(&d.Progress, err == nil)
	if err != nil {
		return err
	}
	last := w.service.Ending() != nil
	return w.await(ctx, func() error {
		w.adopt(pinnedState{At: wire.CheckpointRef{Seq: e.Seq, Root: e.Root}, Proof: e.Proof, State: s}, written, last)
		return nil
	})
}

// fetch is restore with what a download brings. It sets toTree before it asks for anything, if the keeper takes the nodes.
func (w *worker) fetch(ctx context.Context, e pbft.FetchState, d *transfer.Fetcher, toTree *bool) (s Snapshot, written bool, err error) {
	if err := w.writing.lockUntil(ctx); err != nil {
		return nil, false, err
	}
	if *toTree = w.disk.keeper != nil && e.Seq > w.at; *toTree {
		defer w.writing.Unlock()
		if s, err = w.fetchTree(ctx, store.Meta{Seq: e.Seq, Root: e.Root, Certificate: encodeProof(e.Proof)}, d); err == nil {
			w.persisted, w.at = s, e.Seq
		}
		return s, err == nil, err
	}
	w.writing.Unlock()
	return w.restore(ctx, e, func(since Snapshot, each func(key, value []byte) error) error {
		return d.Restore(ctx, func(fetch transfer.Fetch, kept func(bytes uint64)) error {
			if since != nil {
				return w.disk.cached.RestoreSince(since, e.Root, fetch, kept, each)
			}
			return w.service.Restore(e.Root, fetch, kept, each)
		})
	})
}

// restore runs the service's restore and returns the new state. Pages are written to the store as they arrive, so that they need no
// memory: all of them, or those that have changed since the stored state. They become visible atomically, with the certificate, once the whole state has been
// checked; a crash before that leaves none of it (store.Checkpoint). It runs on the fetcher's goroutine, which has
// exclusive use of the service. The loop waits for it after cancelling ctx, so it must not wait for a checkpoint that is being
// written.
func (w *worker) restore(ctx context.Context, e pbft.FetchState, restore func(since Snapshot, each func(key, value []byte) error) error) (s Snapshot, written bool, err error) {
	if err := w.writing.lockUntil(ctx); err != nil {
		return nil, false, err
	}
	since := w.persisted
	if w.disk.store == nil || since != nil && (w.disk.cached == nil || e.Seq <= w.at) { // the last: a repair of the memory
		w.writing.Unlock()
		if err := restore(nil, nil); err != nil {
			return nil, false, err
		}
		return w.service.Snapshot(), false, nil
	}
	defer w.writing.Unlock()
	meta := store.Meta{Seq: e.Seq, Root: e.Root, Certificate: encodeProof(e.Proof)}
	var failed, unwritten error
	err = w.disk.store.Checkpoint(meta, since == nil, func(emit func(key, value []byte) error) error {
		failed = restore(since, func(key, value []byte) error {
			unwritten = emit(key, value)
			return unwritten
		})
		if failed == nil {
			s = w.service.Snapshot()
		}
		return failed
	}, nil)
	if failed != nil && unwritten == nil {
		return nil, false, failed
	}
	if err != nil {
		w.storeFailed(err)
		return nil, false, err
	}
	w.persisted, w.at = s, e.Seq
	return s, true, nil
}

// adopt makes c the stable state: it stores it, unless that was done, and pins it for peers. It runs on the worker.
// last: c may end the epoch, so it is synced before the driver finds it pinned, and seals it.
func (w *worker) adopt(c pinnedState, written, last bool) {
	w.writing.Lock()
	defer w.writing.Unlock()
	at, s := c.At, c.State
	if at.Seq < w.at { // a newer state was restored meanwhile
		s.Release()
		return
	}
	if w.disk.store != nil && !written {
		meta := store.Meta{Seq: at.Seq, Root: at.Root, Size: s.Size(), Certificate: encodeProof(c.Proof)}
		since, began := w.persisted, time.Now()
		if err := w.disk.checkpoint(meta, s, since); err != nil {
			w.storeFailed(err)
			return
		}
		w.observer.Stored(time.Since(began))
	}
	if w.disk.store != nil && last {
		if err := w.disk.store.SyncCheckpoint(); err != nil {
			w.storeFailed(err)
			return
		}
	}
	w.persisted, w.at = s, at.Seq
	for _, dropped := range w.states.Pin(c, time.Now()) {
		dropped.Release()
	}
	if err := w.stored(s); err != nil {
		w.storeFailed(err)
		return
	}
	w.cache.Clear()
	if w.disk.keeper != nil {
		w.tidy()
	}
}

// clearDoubt records in the store that nothing is in doubt any more.
func (w *worker) clearDoubt() {
	w.writing.Lock()
	defer w.writing.Unlock()
	if err := w.disk.store.Settle(); err != nil {
		w.storeFailed(err)
	}
}
