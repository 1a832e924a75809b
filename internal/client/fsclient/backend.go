// Package fsclient makes a client of the replicas an nfs.Backend. It is the other end of package
// fsservice, and apart from it so that a program which only uses files links no server.
package fsclient

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"bfsd/fsstate/fsop"
	"bfsd/internal/client/cache"
	"bfsd/replica/client"
)

// Backend runs a front end's operations on the replicas, through its cache.
type Backend struct {
	client   *client.Client
	cache    *cache.Cache // nil: Uncached
	throttle throttle

	largeWrites atomic.Int64 // unfinished, in writeInOrder
}

// Cached makes the backend of a front end with the client's number.
func Cached(c *client.Client, via fsop.FrontEnd) *Backend {
	be := Uncached(c)
	be.cache = cache.New(c.Leases(), via, be.call)
	return be
}

// Uncached makes a backend for a program that reads nothing twice. It takes no read leases, so no
// other client ever waits for it. It has no Stats.
func Uncached(c *client.Client) *Backend {
	be := &Backend{client: c}
	be.throttle.read = be.readThrottle
	return be
}

// Stats returns the counts of the cache.
func (be *Backend) Stats() cache.Stats { return be.cache.Stats() }

// Invoke implements nfs.Backend.
func (be *Backend) Invoke(ctx context.Context, op *fsop.Op) (fsop.Result, *fsop.Answer, error) {
	for {
		r, err := be.step(ctx, op)
		// A machine that has returned to a snapshot with its clock uses low numbers at first. The state
		// recognizes a call with a transaction id, so another copy is as safe as the NFS client's own.
		if errors.Is(err, client.ErrOvertaken) && op.XID != 0 {
			continue
		}
		if err != nil {
			return nil, nil, err
		}
		op = op.Rest(r.Decoded)
		if op == nil {
			return r.Decoded, r.Answer, nil
		}
	}
}

// Barrier implements nfs.BarrierBackend.
func (be *Backend) Barrier(ctx context.Context) error { return be.client.Barrier(ctx) }

// Guess implements fsop.Guesser.
func (be *Backend) Guess(op *fsop.Op) fsop.Result {
	if be.cache == nil {
		return nil
	}
	return be.cache.Guess(op)
}

func (be *Backend) step(ctx context.Context, op *fsop.Op) (cache.Reply, error) {
	if be.cache != nil && op.Args.Kind().ReadOnly() {
		return be.cache.Read(ctx, op)
	}
	defer cache.Replied(ctx)
	if !op.Args.Kind().ReadOnly() {
		if err := be.Barrier(ctx); err != nil {
			return cache.Reply{}, err
		}
	}
	ino, bytes := written(op)
	if err := be.throttle.wait(ctx, ino, bytes); err != nil {
		return cache.Reply{}, err
	}
	if placed(op) {
		return be.writeInOrder(ctx, op)
	}
	return be.change(ctx, op)
}

func (be *Backend) change(ctx context.Context, op *fsop.Op) (cache.Reply, error) {
	if be.cache == nil {
		return be.call(ctx, op, false)
	}
	return be.cache.Change(ctx, op)
}

// encodings has buffers for encoded operations.
var encodings = sync.Pool{New: func() any { return new([]byte) }}

// call implements cache.Call.
func (be *Backend) call(ctx context.Context, op *fsop.Op, unordered bool) (r cache.Reply, err error) {
	b := encodings.Get().(*[]byte)
	defer encodings.Put(b)
	o := encode((*b)[:0], op)
	*b, o.Unordered = o.Op, unordered
	r.Outcome, err = be.client.Call(ctx, o)
	if err == nil && fsop.Bundled(op) == nil {
		r.Decoded, r.Answer = decodeResult(op.Args.Kind(), r.Result)
	}
	return r, err
}

// encode appends the request of an operation to b.
func encode(b []byte, op *fsop.Op) (o client.Operation) {
	if a := op.Arrival; a != nil && a.Order != nil {
		o.Link, o.After = a.Order.Link, a.Order.Before
	}
	if ops := fsop.Bundled(op); ops != nil {
		o.Op, o.Labels = fsop.AppendBundle(b, ops, op.Arrival.Order)
		o.Work = fsop.EncodedWork(o.Op, fsop.LevelBundles)
		return o
	}
	o.Op = fsop.AppendOp(fsop.AppendArrival(b, op.Arrival), op)
	o.Labels, o.ReadOnly, o.Work = op.PageLabels(), op.Args.Kind().ReadOnly(), op.Work()
	return o
}

func decodeResult(kind fsop.Kind, b []byte) (fsop.Result, *fsop.Answer) {
	answer, encoded := fsop.CutAnswer(b)
	result, err := fsop.DecodeResult(kind, encoded)
	if err != nil { // a quorum agrees on it, so asking again would not help
		result = fsop.NewResult(kind, fsop.EBADOP)
	}
	return result, answer
}
