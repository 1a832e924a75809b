package fsclient

import (
	"context"

	"bfsd/internal/core/chain"
	"bfsd/internal/core/fsop"
	"bfsd/replica/config"
)

// A file's writes reach the replicas in the order in which the front end has placed them
// (fsop.Order). Each request waits until the one before it has begun, and names that one.
//
// A small request waits for the end of a large one. It has a short timeout, or goes to the backups
// as a sample, and either would make the primary propose it first.

// largeBytes is the size from which a write is a large request. Another setting only makes
// fsop.EORDER more frequent.
var largeBytes = config.DefaultTunables().LargeRequestBytes

// flight is the request of a write.
type flight struct {
	link  chain.Link
	large bool
}

// follow waits until a write may leave, and sets its order's After. It returns the links for its
// call, which are nil unless this is the first call of an operation with an order. After an error
// the caller must end own.
func follow(ctx context.Context, op *fsop.Op) (own, after *chain.Link, err error) {
	write, writes := op.Args.(*fsop.Write)
	if !writes || op.Arrival == nil || op.Arrival.Order == nil || op.Arrival.Order.Queue == nil {
		return nil, nil, nil
	}
	order, f := op.Arrival.Order, &flight{large: len(write.Data) >= largeBytes}
	order.Queue.Placed(f)
	order.Queue = nil
	before, follows := order.Behind.(*flight)
	if !follows {
		return &f.link, nil, nil
	}
	ready := chain.Begun
	if before.large && !f.large {
		ready = chain.Ended
	}
	err = before.link.Await(ctx, ready)
	order.After = before.link.Name()
	return &f.link, &before.link, err
}
