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
	f := Uncached(c)
	f.cache = cache.New(c.Leases(), via, f.call)
	return f
}

// Uncached makes a backend for a program that reads nothing twice. It takes no read leases, so no
// other client ever waits for it. It has no Stats.
func Uncached(c *client.Client) *Backend {
	f := &Backend{client: c}
	f.throttle.read = f.readThrottle
	return f
}

// Stats returns the counts of the cache.
func (f *Backend) Stats() cache.Stats { return f.cache.Stats() }

// Invoke implements nfs.Backend.
func (f *Backend) Invoke(ctx context.Context, op *fsop.Op) (fsop.Result, *fsop.Answer, error) {
	for {
		r, err := f.step(ctx, op)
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
func (f *Backend) Barrier(ctx context.Context) error { return f.client.Barrier(ctx) }

// Guess implements fsop.Guesser.
func (f *Backend) Guess(op *fsop.Op) fsop.Result {
	if f.cache == nil {
		return nil
	}
	return f.cache.Guess(op)
}

func (f *Backend) step(ctx context.Context, op *fsop.Op) (cache.Reply, error) {
	if f.cache != nil && op.Args.Kind().ReadOnly() {
		return f.cache.Read(ctx, op)
	}
	defer cache.Replied(ctx)
	if !op.Args.Kind().ReadOnly() {
		if err := f.Barrier(ctx); err != nil {
			return cache.Reply{}, err
		}
	}
	ino, bytes := written(op)
	if err := f.throttle.wait(ctx, ino, bytes); err != nil {
		return cache.Reply{}, err
	}
	if placed(op) {
		return f.writeInOrder(ctx, op)
	}
	return f.change(ctx, op)
}

func (f *Backend) change(ctx context.Context, op *fsop.Op) (cache.Reply, error) {
	if f.cache == nil {
		return f.call(ctx, op, false)
	}
	return f.cache.Change(ctx, op)
}

// encodings has buffers for encoded operations.
var encodings = sync.Pool{New: func() any { return new([]byte) }}

// call implements cache.Call.
func (f *Backend) call(ctx context.Context, op *fsop.Op, unordered bool) (r cache.Reply, err error) {
	b := encodings.Get().(*[]byte)
	defer encodings.Put(b)
	o := encode((*b)[:0], op)
	*b, o.Unordered = o.Op, unordered
	r.Outcome, err = f.client.Call(ctx, o)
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
