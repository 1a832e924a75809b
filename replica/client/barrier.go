package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"bfsd/replica/wire"
)

// A request that has left cannot be called back: a replica may hold it through an outage, and a
// faulty primary for as long as it likes. But replicas execute a slot's requests only in rising
// order. So once a later request of the slot has its result, the earlier one has executed, or never
// will.

// abandoned tracks the changes that ended without a result. At the start each slot counts as having
// one, from an earlier process with the key.
type abandoned struct {
	slots   map[*slot]bool // in which one may still execute; guarded by Client.mu
	count   atomic.Uint64  // how many there have been; changes under Client.mu
	cleared atomic.Uint64  // none of the first so many can execute any more
	turn    chan struct{}  // empty while a barrier clears slots
}

func (a *abandoned) init(all []*slot) {
	a.slots = make(map[*slot]bool)
	for _, s := range all {
		a.slots[s] = true
	}
	a.count.Store(1)
	a.turn = make(chan struct{}, 1)
	a.turn <- struct{}{}
}

// abandon records a change without a result. The caller still has the slot.
func (c *Client) abandon(s *slot) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.abandoned.slots[s] = true
	c.abandoned.count.Add(1)
}

// Barrier returns when no change can execute any more whose call has failed before, or that an
// earlier process with the client's key has left behind. So none of them can undo a change that
// begins afterwards. It does not wait for the results of calls in progress.
//
// The first barrier has the group order an empty request in each slot. Later ones need one for each
// failed change, and cost nothing without any.
func (c *Client) Barrier(ctx context.Context) error {
	a := &c.abandoned
	needed := a.count.Load()
	if a.cleared.Load() >= needed {
		return nil
	}
	if err := c.wait(ctx, a.turn); err != nil {
		return err
	}
	defer func() { a.turn <- struct{}{} }()
	if a.cleared.Load() >= needed { // by the barrier before this one
		return nil
	}
	slots, count := c.abandonedSlots()
	var group errgroup.Group
	group.SetLimit(max(1, len(c.slots)/2)) // reads go on while the group orders nothing
	for _, s := range slots {
		group.Go(func() error { return c.clearSlot(ctx, s) })
	}
	if err := group.Wait(); err != nil {
		return fmt.Errorf("ending abandoned changes: %w", err)
	}
	a.cleared.Store(count)
	return nil
}

func (c *Client) abandonedSlots() (slots []*slot, count uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range c.slots {
		if c.abandoned.slots[s] {
			slots = append(slots, s)
		}
	}
	return slots, c.abandoned.count.Load()
}

func (c *Client) clearSlot(ctx context.Context, s *slot) error {
	if err := c.acquireSlot(ctx, s); err != nil {
		return err
	}
	defer c.release(s)
	if err := c.learnNumber(ctx, s); err != nil {
		return err
	}
	if err := c.orderNothing(ctx, s); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.abandoned.slots, s)
	return nil
}

// orderNothing has the group execute a request that only raises a slot's number.
func (c *Client) orderNothing(ctx context.Context, s *slot) error {
	for {
		a := call{Operation: Operation{Op: wire.LastNumberQuestion()}, client: c.members.Load(), slot: s}
		if _, err := a.run(ctx); !errors.Is(err, ErrOvertaken) {
			return err
		}
	}
}

// acquireSlot takes a certain slot, ahead of the calls that wait for any. Only one caller at a time
// may ask for it.
func (c *Client) acquireSlot(ctx context.Context, s *slot) error {
	if err := c.ended(ctx); err != nil {
		return err
	}
	granted := make(chan struct{})
	c.mu.Lock()
	c.reserved[s] = granted
	select {
	case <-c.tokens:
		c.passToken()
	default: // each free slot has a taker, who will release one
	}
	c.mu.Unlock()
	err := c.await(ctx, granted)
	if err != nil && !c.unreserve(s) {
		c.release(s)
	}
	return err
}

// unreserve withdraws a reservation. It returns false if the slot has been granted.
func (c *Client) unreserve(s *slot) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, waits := c.reserved[s]
	delete(c.reserved, s)
	return waits
}

// passToken spends the caller's token on a free slot that is reserved, or else returns it. The
// caller holds mu.
func (c *Client) passToken() {
	for s, granted := range c.reserved {
		if i := slices.Index(c.free, s); i >= 0 {
			c.free = slices.Delete(c.free, i, i+1)
			delete(c.reserved, s)
			close(granted)
			return
		}
	}
	c.tokens <- struct{}{}
}
