package client

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"bfsd/replica/wire"
)

// A request that has left cannot be called back: a replica may hold it through an outage, and a
// faulty primary for as long as it likes. But replicas execute a slot's requests only in rising
// order. So once a later request of the slot has its result, the earlier one has executed, or never
// will. Ordering an empty request for that purpose clears the slot.

// abandoned tracks the slots in which a change without a result may still execute. At the start each
// has one, from an earlier process with the key. Client.mu guards it.
type abandoned struct {
	slots   map[*slot]*clearance
	wanted  bool // Barrier has been called, so slots are cleared as soon as they are free
	running int  // slots being cleared
}

// clearance is the outcome of clearing a slot.
type clearance struct {
	done chan struct{}
	err  error // valid once done is closed
}

// abandon records a change without a result. The caller still has the slot.
func (c *Client) abandon(s *slot) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.abandoned.add(s)
}

func (a *abandoned) add(s *slot) {
	if a.slots[s] == nil {
		a.slots[s] = &clearance{done: make(chan struct{})}
	}
}

// Barrier returns when no change can execute any more whose call has failed before, or that an
// earlier process with the client's key has left behind. So none of them can undo a change that
// begins afterwards. That holds whatever the clocks show, if the earlier process had passed a barrier.
//
// The first barrier has the group order an empty request in each slot, after the call that is using
// it. From then on a failed change is followed by such a request at once, and a barrier only waits
// for those. They go on after ctx has ended.
func (c *Client) Barrier(ctx context.Context) error {
	c.adoptReachRule()
	if err := c.learnNumber(ctx); err != nil {
		return fmt.Errorf("ending abandoned changes: %w", err)
	}
	c.mu.Lock()
	pending := slices.Collect(maps.Values(c.abandoned.slots))
	c.abandoned.wanted = true
	c.clearFreeSlots()
	c.mu.Unlock()
	for _, p := range pending {
		if err := c.wait(ctx, p.done); err != nil {
			return err
		}
		if p.err != nil {
			return fmt.Errorf("ending abandoned changes: %w", p.err)
		}
	}
	return nil
}

// RecordSlots has the group execute an empty request in the client's highest slot. The replicas then
// serve so many slots for all clients, whatever their own setting becomes.
func (c *Client) RecordSlots(ctx context.Context) error {
	if err := c.learnNumber(ctx); err != nil {
		return fmt.Errorf("recording the number of slots: %w", err)
	}
	highest := c.slots[c.usableSlots()-1]
	s, err := c.acquire(ctx, highest)
	if err != nil {
		return fmt.Errorf("recording the number of slots: %w", err)
	}
	if s != highest { // a call has it, which may be a read; only a barrier waits for a given slot
		c.release(s)
		return c.Barrier(ctx)
	}
	defer c.release(s)
	if err := c.orderNothing(ctx, s); err != nil {
		return fmt.Errorf("recording the number of slots: %w", err)
	}
	return nil
}

// clearFreeSlots begins to clear as many slots as it can. The caller holds mu.
func (c *Client) clearFreeSlots() {
	for more := len(c.abandoned.slots) > 0; more; {
		select {
		case <-c.tokens:
			more = c.passToken()
		default: // each free slot has a taker, who will release one
			return
		}
	}
}

// passToken spends the caller's token on clearing a free slot, or else returns it and reports false.
// Half of the slots remain for reads, which go on while the group orders nothing. The caller holds mu.
func (c *Client) passToken() bool {
	a := &c.abandoned
	if a.wanted && len(a.slots) > 0 && a.running < max(1, c.usableSlots()/2) {
		for i, s := range slices.Backward(c.free) {
			if a.slots[s] != nil {
				c.free = slices.Delete(c.free, i, i+1)
				a.running++
				go c.clearSlot(s)
				return true
			}
		}
	}
	c.tokens <- struct{}{}
	return false
}

// clearSlot clears a slot and releases it. It ends with the client at the latest.
func (c *Client) clearSlot(s *slot) {
	err := c.orderNothing(context.Background(), s)
	c.mu.Lock()
	defer c.mu.Unlock()
	a := &c.abandoned
	a.running--
	a.finish(s, err)
	c.releaseLocked(s)
}

// finish wakes the barriers that wait for a slot. An error fails them all, and the next one tries again.
func (a *abandoned) finish(s *slot, err error) {
	if err != nil {
		a.wanted = false
		for other, p := range a.slots {
			p.err = err
			close(p.done)
			a.slots[other] = &clearance{done: make(chan struct{})}
		}
	} else if p := a.slots[s]; p != nil {
		close(p.done)
		delete(a.slots, s)
	}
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
