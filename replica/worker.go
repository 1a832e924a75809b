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
	cache  *transfer.Cache // nodes that interrupted transfers have left; nil: the store has them
	jobs   *eventloop.Queue

	writing lock     // guards writes to the store except the log, and the two fields below
	at      wire.Seq // of the newest stable state
	tidies  bool     // a job will go on freeing blocks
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
	w := &worker{incarnation: disk.incarnation, disk: disk, states: states, writing: make(lock, 1)}
	if stable, ok := states.Newest(); ok {
		w.at = stable.At.Seq
	}
	if disk.store == nil {
		w.cache = new(transfer.Cache)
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
func (w *worker) transfer(ctx context.Context, e pbft.FetchState, d *transfer.Fetcher) error {
	w.observer.Fetching(&d.Progress, e.Seq)
	s, written, err := w.fetch(ctx, e, d)
	w.observer.Fetched(&d.Progress, err == nil)
	if err != nil {
		return err
	}
	last := w.service.Ending() != nil
	return w.await(ctx, func() error {
		w.adopt(transfer.Checkpoint[Snapshot]{At: wire.CheckpointRef{Seq: e.Seq, Root: e.Root}, Proof: e.Proof, State: s}, written, last)
		return nil
	})
}

// fetch gives the service the state that a download brings. written says that the store has it,
// too. The loop waits for fetch after cancelling ctx, so it must not wait for a checkpoint that is
// being written.
func (w *worker) fetch(ctx context.Context, e pbft.FetchState, d *transfer.Fetcher) (s Snapshot, written bool, err error) {
	if err := w.writing.lockUntil(ctx); err != nil {
		return nil, false, err
	}
	if w.disk.store != nil && e.Seq > w.at {
		defer w.writing.Unlock()
		if s, err = w.disk.layout.fetch(ctx, w, store.Meta{Seq: e.Seq, Root: e.Root, Certificate: encodeProof(e.Proof)}, d); err == nil {
			w.at = e.Seq
		}
		return s, err == nil, err
	}
	w.writing.Unlock()
	err = d.Restore(ctx, func(fetch transfer.Fetch, kept func(bytes uint64)) error {
		return w.service.Restore(e.Root, fetch, kept)
	})
	if err != nil {
		return nil, false, err
	}
	return w.service.Snapshot(), false, nil
}

// adopt makes c the stable state: it stores it, unless that was done, and pins it for peers. It runs on the worker.
// last: c may end the epoch, so it is synced before the driver finds it pinned, and seals it.
func (w *worker) adopt(c transfer.Checkpoint[Snapshot], written, last bool) {
	w.writing.Lock()
	defer w.writing.Unlock()
	at, s := c.At, c.State
	if at.Seq < w.at { // a newer state was restored meanwhile
		s.Release()
		return
	}
	if w.disk.store != nil && !written {
		meta := store.Meta{Seq: at.Seq, Root: at.Root, Size: s.Size(), Certificate: encodeProof(c.Proof)}
		began := time.Now()
		if err := w.disk.layout.checkpoint(meta, s); err != nil {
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
	w.at = at.Seq
	for _, dropped := range w.states.Pin(c, time.Now()) {
		dropped.Release()
	}
	if w.disk.store != nil {
		w.disk.layout.stored(w, s)
	}
	w.cache.Clear()
}

// clearDoubt records in the store that nothing is in doubt any more.
func (w *worker) clearDoubt() {
	w.writing.Lock()
	defer w.writing.Unlock()
	if err := w.disk.store.Settle(); err != nil {
		w.storeFailed(err)
	}
}
