package client

import (
	"slices"

	"bfsd/replica/wire"
)

// The replicas ignore requests in slots that they do not serve, and this client's cluster.toml may
// have more than theirs. So they tell it their number before its first call (numbers.go), and it uses
// no more. That number never falls (pbft/slotlimit.go), so no call has to move to another slot, where
// a change could execute a second time.

// hearSlots notes a replica's number.
func (c *membership) hearSlots(m *wire.Slots) {
	c.served[m.Replica].Store(m.Count)
}

// slotsServed returns how many of the client's slots a correct replica serves: f faulty ones cannot
// lower the result. Replicas before release 0.10 say nothing, and are taken to serve all.
func (c *membership) slotsServed() int {
	var told []int
	for i := range c.served {
		if count := c.served[i].Load(); count > 0 && int64(count) < int64(len(c.slots)) {
			told = append(told, int(count))
		}
	}
	if len(told) <= c.f {
		return len(c.slots)
	}
	slices.Sort(told)
	return told[c.f]
}

// limitSlots takes the slots from count on out of use. No call may have begun, so all are free but
// the caller's, which stays.
func (c *Client) limitSlots(count int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.free = slices.DeleteFunc(c.free, func(s *slot) bool {
		if int(s.id) < count {
			return false
		}
		<-c.tokens
		c.unused.Add(1)
		delete(c.abandoned.slots, s)
		return true
	})
	if c.unused.Load() > 0 {
		c.cfg.Log.Warn("the replicas have fewer client_slots than this client, which now uses fewer: give it their cluster.toml",
			"client", c.cfg.ID, "client_slots", c.cfg.Slots, "replicas", count)
	}
}

func (c *Client) usableSlots() int { return c.cfg.Slots - int(c.unused.Load()) }
