package cache

import (
	"context"

	"bfsd/fsstate"
	"bfsd/fsstate/fsop"
	"bfsd/internal/base/onecall"
	"bfsd/replica/lease"
)

// confirmed returns an answer from memory only if it also holds after a pause of the machine.
func (c *Cache) confirmed(ctx context.Context, op *fsop.Op, answer func(*fsop.Op) fsstate.Attempt) fsstate.Attempt {
	first := c.firstLease(ctx)
	a := answer(op)
	if first == lease.AnyLease || a.Outcome != fsstate.Answered {
		return a
	}
	if !c.leases.Await(ctx, first) {
		return unanswered
	}
	a, _ = c.try(op, first)
	return a
}

// firstLease returns the number from which leases count for a read (rule 11). The reads of one call share it.
func (c *Cache) firstLease(ctx context.Context) uint64 {
	note := onecall.NoteOf(ctx)
	if note == nil {
		return c.firstLeaseNow()
	}
	if note.Load() == 0 {
		note.Store(c.firstLeaseNow())
	}
	return note.Load()
}

func (c *Cache) firstLeaseNow() uint64 {
	if c.leases.Complete() {
		return lease.AnyLease
	}
	c.leases.Lock()
	defer c.leases.Unlock()
	return c.leases.Next()
}

// Replied ends that sharing, because a reply of the replicas may show changes from after the call's
// beginning. The call's later reads must show those, too.
func Replied(ctx context.Context) {
	if note := onecall.NoteOf(ctx); note != nil {
		note.Store(0)
	}
}
