package transfer

import (
	"context"
	"sync"
	"time"

	"bfsd/internal/base/buffer"
	"bfsd/replica/wire"
)

// Fetch requests the nodes with the given digests and returns at least one of all nodes requested so far, each once, in
// any order. So the service can process some nodes while others are in flight.
type Fetch func(more []wire.Digest) ([]Node, error)

// Fetcher runs a Download with the process's links and clock.
type Fetcher struct {
	*Download

	now   func() time.Time
	pause func(atMost time.Duration) // nil: the goroutine blocks

	answers chan lent
	held    *buffer.Buffer                                 // of the answer that was taken last
	request func(to wire.ReplicaID, digests []wire.Digest) // sends a FETCH
	cache   *Cache

	mu      sync.Mutex
	waiting map[wire.ReplicaID]*waiting // what is in answers, by source
}

// lent is an answer with a hold on its buffer, if it has one.
type lent struct {
	wire.Message
	in *buffer.Buffer
}

// waiting counts the answers of one source that wait. Each source has room of its own, or a faulty one could crowd out the
// others' answers, and fill the memory.
type waiting struct{ answers, bytes int }

// waitingMax bounds the answers of a source that wait; wire.MaxFrame bounds their bytes. An honest source has fewer: those to
// this download, and perhaps to the one before.
const waitingMax = unsolicitedMax

// NewFetcher begins to fetch the state with a root. cache may be nil.
func NewFetcher(root wire.Digest, from []wire.ReplicaID, cache *Cache, request func(to wire.ReplicaID, digests []wire.Digest)) *Fetcher {
	f := &Fetcher{
		Download: NewDownload(root, from, Retry), now: time.Now, answers: make(chan lent, waitingMax*len(from)),
		waiting: make(map[wire.ReplicaID]*waiting, len(from)), cache: cache, request: request,
	}
	for _, id := range from {
		f.waiting[id] = new(waiting)
	}
	return f
}

// Simulate makes the Fetcher run in simulated time: instead of blocking its goroutine it calls pause, which returns when an
// answer may have come. retry replaces Retry.
func (f *Fetcher) Simulate(retry time.Duration, now func() time.Time, pause func(atMost time.Duration)) {
	f.retry, f.now, f.pause = retry, now, pause
}

// Restore runs a service's Restore, with the nodes that the Fetcher gets, until ctx ends.
func (f *Fetcher) Restore(ctx context.Context, restore func(fetch Fetch, kept func(bytes uint64)) error) error {
	return restore(func(more []wire.Digest) ([]Node, error) { return f.fetch(ctx, more) }, func(bytes uint64) { f.Kept.Add(bytes) })
}

// Deliver hands over a DATA or META-DATA, or drops it if too many of its sender wait. It never blocks, and is safe on any
// goroutine.
func (f *Fetcher) Deliver(m wire.Message) { f.Lend(m, nil) }

// Lend is Deliver for a message in a buffer. It takes over the hold.
func (f *Fetcher) Lend(m wire.Message, in *buffer.Buffer) {
	from, size := origin(m)
	f.mu.Lock()
	defer f.mu.Unlock()
	w := f.waiting[from]
	if w == nil || w.answers == waitingMax || w.answers > 0 && w.bytes+size > wire.MaxFrame {
		return
	}
	w.answers++
	w.bytes += size
	f.answers <- lent{m, in} // which has room for as many of each source
}

// taken makes room for another answer of the same source, and ends the use of the last answer.
func (f *Fetcher) taken(m lent) wire.Message {
	f.held.Release()
	f.held = m.in
	from, size := origin(m.Message)
	f.mu.Lock()
	defer f.mu.Unlock()
	w := f.waiting[from]
	w.answers--
	w.bytes -= size
	return m.Message
}

// origin returns the sender of an answer, and about how many bytes it takes in memory.
func origin(m wire.Message) (from wire.ReplicaID, size int) {
	switch m := m.(type) {
	case *wire.MetaData:
		return m.Replica, 0
	case *wire.Data:
		for _, node := range m.Nodes {
			size += len(node)
		}
		return m.Replica, size
	}
	return wire.MaxReplicas, 0 // nobody's
}

func (f *Fetcher) fetch(ctx context.Context, more []wire.Digest) ([]Node, error) {
	cached, lack := f.cache.split(more)
	f.Want(lack)
	for _, n := range cached {
		f.Kept.Add(uint64(len(n.Encoding)))
	}
	if len(cached) > 0 {
		return cached, ctx.Err()
	}
	for f.Wants() {
		if err := f.Ask(f.now(), f.request); err != nil {
			return nil, err
		}
		m, err := f.next(ctx)
		if err != nil {
			return nil, err
		}
		if nodes := f.Receive(m, f.now()); len(nodes) > 0 {
			f.cache.add(nodes)
			return nodes, nil
		}
	}
	return nil, nil
}

// next returns the next answer; nil after a timeout.
func (f *Fetcher) next(ctx context.Context) (wire.Message, error) {
	select {
	case m := <-f.answers: // an answer that is already here is not late
		return f.taken(m), ctx.Err()
	default:
	}
	if f.TimeOut(f.now()) {
		return nil, nil
	}
	if f.pause != nil {
		f.pause(f.Wait())
		return nil, ctx.Err()
	}
	select {
	case m := <-f.answers:
		return f.taken(m), nil
	case <-time.After(f.Wait()):
		return nil, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}
