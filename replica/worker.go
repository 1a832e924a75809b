package replica

import (
	"context"
	"sync"
	"time"

	"bfsd/replica/pbft"
	"bfsd/replica/store"
	"bfsd/replica/transfer"
	"bfsd/replica/wire"
)

// worker does slow work outside the event loop, in order, on one goroutine: it hashes snapshots and writes checkpoints.
type worker struct {
	node *Node

	writing   lock     // guards writes to the store except the log, and the three fields below
	persisted Snapshot // the state stored as pages; nil: none
	at        wire.Seq // its sequence number
	tidies    bool     // a job will go on freeing blocks

	mu     sync.Mutex
	wake   sync.Cond
	jobs   []func()
	closed bool
	done   chan struct{}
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

func newWorker(n *Node) *worker {
	w := &worker{node: n, writing: make(lock, 1), done: make(chan struct{})}
	w.wake.L = &w.mu
	if stable, ok := n.driver.states.Newest(); ok {
		w.persisted, w.at = stable.State, stable.At.Seq
	} else {
		w.persisted = n.partial
	}
	go w.run()
	return w
}

// do queues a job. The protocol bounds the queue: jobs come once per checkpoint interval, and the window holds two
// intervals.
func (w *worker) do(job func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.jobs = append(w.jobs, job)
	w.wake.Signal()
}

func (w *worker) run() {
	defer close(w.done)
	defer w.node.stopAtLostPage()
	for {
		w.mu.Lock()
		for len(w.jobs) == 0 && !w.closed {
			w.wake.Wait()
		}
		jobs := w.jobs
		w.jobs = nil
		w.mu.Unlock()
		if len(jobs) == 0 {
			return
		}
		for _, job := range jobs {
			job()
		}
	}
}

// close finishes the queued jobs.
func (w *worker) close() {
	w.mu.Lock()
	w.closed = true
	w.wake.Signal()
	w.mu.Unlock()
	<-w.done
}

// root computes the root of a snapshot for the driver.
func (w *worker) root(number uint64, s Snapshot) {
	w.do(func() {
		root := s.Root()
		w.node.post(func() { w.node.driver.Hashed(number, root) })
	})
}

// fetch is restore with what a download brings. It sets toTree before it asks for anything, if the keeper takes the nodes.
func (w *worker) fetch(ctx context.Context, e pbft.FetchState, d *transfer.Fetcher, toTree *bool) (s Snapshot, written bool, err error) {
	if err := w.writing.lockUntil(ctx); err != nil {
		return nil, false, err
	}
	if *toTree = w.node.keeper != nil && e.Seq > w.at; *toTree {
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
				return w.node.cached.RestoreSince(since, e.Root, fetch, kept, each)
			}
			return w.node.service.Restore(e.Root, fetch, kept, each)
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
	if w.node.store == nil || since != nil && (w.node.cached == nil || e.Seq <= w.at) { // the last: a repair of the memory
		w.writing.Unlock()
		if err := restore(nil, nil); err != nil {
			return nil, false, err
		}
		return w.node.service.Snapshot(), false, nil
	}
	defer w.writing.Unlock()
	meta := store.Meta{Seq: e.Seq, Root: e.Root, Certificate: encodeProof(e.Proof)}
	var failed, unwritten error
	err = w.node.store.Checkpoint(meta, since == nil, func(emit func(key, value []byte) error) error {
		failed = restore(since, func(key, value []byte) error {
			unwritten = emit(key, value)
			return unwritten
		})
		if failed == nil {
			s = w.node.service.Snapshot()
		}
		return failed
	}, nil)
	if failed != nil && unwritten == nil {
		return nil, false, failed
	}
	if err != nil {
		w.node.storeFailed(err)
		return nil, false, err
	}
	w.persisted, w.at = s, e.Seq
	return s, true, nil
}

// adopt makes c the stable state: it stores it, unless that was done, and pins it for peers. It runs on the worker.
func (w *worker) adopt(c pinnedState, written bool) {
	w.writing.Lock()
	defer w.writing.Unlock()
	at, s := c.At, c.State
	if at.Seq < w.at { // a newer state was restored meanwhile
		s.Release()
		return
	}
	if w.node.store != nil && !written {
		meta := store.Meta{Seq: at.Seq, Root: at.Root, Size: s.Size(), Certificate: encodeProof(c.Proof)}
		since, began := w.persisted, time.Now()
		if err := w.node.checkpoint(meta, s, since); err != nil {
			w.node.storeFailed(err)
			return
		}
		w.node.observer.Stored(time.Since(began))
	}
	w.persisted, w.at = s, at.Seq
	for _, dropped := range w.node.driver.states.Pin(c, time.Now()) {
		dropped.Release()
	}
	if err := w.node.stored(s); err != nil {
		w.node.storeFailed(err)
		return
	}
	w.node.fetch.cache.Clear()
	if w.node.keeper != nil {
		w.tidy()
	}
}

// clearDoubt records in the store that nothing is in doubt any more. It runs on the worker.
func (w *worker) clearDoubt() {
	w.writing.Lock()
	defer w.writing.Unlock()
	if err := w.node.store.Settle(); err != nil {
		w.node.storeFailed(err)
	}
}
