package fsclient

import (
	"context"
	"sync"
	"time"

	"bfsd/fsstate/fsop"
	"bfsd/internal/base/chain"
	"bfsd/internal/client/cache"
)

// The writes of a file reach the replicas in the order in which the front end has placed them
// (fsop.Order). Each request waits until the one before it has begun, and names that one.
//
// While a file has many unfinished writes, a request of small ones first waits for the end of the one
// before it, as in group commit. Those that are placed behind it meanwhile join it, and leave as a bundle.

const (
	// ripeBytes is the size from which a request gathers no more: its bytes then cost more than its
	// messages. It is half of what an NFS session has in flight of single pages, so that the client
	// sends one half while the replicas execute the other.
	ripeBytes = 32 * fsop.PageSize
	// gatherMost is the longest time for which a request gathers. On longer round trips, waiting would
	// save little work for much time.
	gatherMost = 5 * time.Millisecond
	// gatherAbove is the number of a file's unfinished writes above which they gather. Gathering halves
	// the writes in flight. That pays if they wait for CPUs, as when a kernel writes its cache back and
	// fills its session. A program with fewer in flight waits for links and disks.
	gatherAbove = 32
)

// flight is one request of a chain. The goroutine of its first write makes the call.
type flight struct {
	link chain.Link

	mu     sync.Mutex
	bundle *bundle // nil: it takes no further writes
}

// bundle is the writes that a flight has gathered.
type bundle struct {
	ops   []*fsop.Op
	bytes int
	ripe  func() // ends the gathering
	abort func() // ends the call

	done  chan struct{} // closed when reply and err are valid
	reply cache.Reply
	err   error
}

// placed reports whether an operation is a write that has an order, and has not been sent yet.
func placed(op *fsop.Op) bool {
	_, writes := op.Args.(*fsop.Write)
	return writes && op.Arrival != nil && op.Arrival.Order != nil && op.Arrival.Order.Queue != nil
}

// writeInOrder runs the first call of an operation that placed accepts.
func (be *Backend) writeInOrder(ctx context.Context, op *fsop.Op) (cache.Reply, error) {
	order, small := op.Arrival.Order, fsop.MayBundle(op.Args.(*fsop.Write))
	queue := order.Queue
	order.Queue = nil
	if !small {
		be.largeWrites.Add(1)
		defer be.largeWrites.Add(-1)
	}
	before, _ := order.Behind.(*flight)
	if before != nil && small {
		if b, index := before.join(op); b != nil {
			queue.Placed(before)
			return b.await(ctx, index)
		}
	}
	own := new(flight)
	// A bundle is a large request, and would queue behind those of any file on each link of its way.
	// Single small requests go to the primary, which carries no large ones.
	if before == nil || order.Unfinished <= gatherAbove || be.largeWrites.Load() > 0 {
		queue.Placed(own)
		return be.depart(ctx, op, own, before)
	}
	return be.gather(ctx, op, own, before, queue)
}

// gather runs a small write together with those that join it.
func (be *Backend) gather(ctx context.Context, op *fsop.Op, own, before *flight, queue fsop.Queue) (cache.Reply, error) {
	ctx, abort := context.WithCancel(ctx)
	defer abort()
	gathering, ripe := context.WithTimeout(ctx, gatherMost)
	defer ripe()
	b := &bundle{ripe: ripe, abort: abort, done: make(chan struct{})}
	own.bundle = b
	own.join(op)
	queue.Placed(own)
	_ = before.link.Await(gathering, chain.Ended) // depart notices if ctx has ended
	_ = before.link.Await(ctx, chain.Begun)       // until then, gathering costs no time
	own.close()
	if len(b.ops) == 1 {
		return be.depart(ctx, op, own, before)
	}
	b.reply, b.err = be.depart(ctx, fsop.Bundle(b.ops), own, before)
	close(b.done)
	return b.result(0)
}

// depart makes the call of a flight, behind another one, which may be nil.
func (be *Backend) depart(ctx context.Context, op *fsop.Op, own, before *flight) (cache.Reply, error) {
	order := op.Arrival.Order
	if before != nil {
		if err := before.link.Await(ctx, chain.Begun); err != nil {
			own.link.End(time.Now())
			return cache.Reply{}, err
		}
		order.After, order.Before = before.link.Name(), &before.link
	}
	order.Link = &own.link
	defer func() { order.Link, order.Before = nil, nil }() // another call for this write is in no chain
	return be.change(ctx, op)
}

// join adds a write, and returns its bundle and its index there; nil if the flight takes no more.
func (f *flight) join(op *fsop.Op) (_ *bundle, index int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	b := f.bundle
	if b == nil {
		return nil, 0
	}
	b.ops = append(b.ops, op)
	b.bytes += len(op.Args.(*fsop.Write).Data)
	if len(b.ops) == fsop.BundleMax || b.bytes >= ripeBytes {
		f.bundle = nil
		b.ripe()
	}
	return b, len(b.ops) - 1
}

func (f *flight) close() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.bundle = nil
}

// await returns the result of a write that has joined. The call refers to its data, so if its caller
// gives up, the call ends for all. They are one user's, whose client repeats them.
func (b *bundle) await(ctx context.Context, index int) (cache.Reply, error) {
	select {
	case <-b.done:
	case <-ctx.Done():
		b.abort()
		<-b.done
	}
	return b.result(index)
}

func (b *bundle) result(index int) (r cache.Reply, err error) {
	if b.err == nil {
		r.Decoded, r.Answer = decodeResult(fsop.KindWrite, fsop.BundledResult(b.reply.Result, index))
	}
	return r, b.err
}
