package pbft

import (
	"fmt"
	"iter"

	"bfsd/replica/wire"
)

// A service may need its disk for a batch. So the driver says when each batch executes: it takes the
// Next one, and sends Proceed once the service can do it at once. Until then the batch waits like one
// that lacks a body, while the core goes on voting and reading.

// Next returns the batch that waits for Proceed: the Execute that this will cause, without its ID.
// The driver must have applied all effects, and stepped the events that these produce.
func (c *Core) Next() (e Execute, ok bool) {
	s, _, b := c.nextBatch()
	if b == nil || c.stop.unknown { // learnEnd must see the state before the batch
		return e, false
	}
	return c.executionOf(s, b), true
}

// Upcoming returns the requests that will probably execute soon, with their batches' choices. All
// of them are authentic.
func (c *Core) Upcoming() iter.Seq2[*wire.Request, []byte] {
	return func(yield func(*wire.Request, []byte) bool) {
		for s := range c.window.above(c.exec.last) {
			if s.seq > c.exec.last+2*wire.Seq(c.cfg.BatchWindow) {
				return
			}
			b, _ := s.content(s.digest)
			if b == nil || !s.accepted {
				continue
			}
			for _, r := range b.requests {
				if c.clients.get(r.Client, r.Slot) != nil && !yield(r, b.choice) {
					return
				}
			}
		}
	}
}

func (c *Core) onProceed(ev Proceed, out *Effects) {
	s, d, b := c.nextBatch()
	if s == nil || s.seq != ev.Seq {
		panic(fmt.Sprintf("pbft: batch %d is not next, after %d", ev.Seq, c.exec.last))
	}
	c.execute(s, d, b, out)
	c.tryExecute(out)
}

// awaitsService reports whether execution waits for this replica's own service.
func (c *Core) awaitsService() bool {
	_, _, b := c.nextBatch()
	return b != nil
}
