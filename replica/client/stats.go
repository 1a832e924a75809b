package client

import (
	"slices"
	"sync"

	"bfsd/replica/wire"
)

// Stats is a snapshot of a client's counters.
type Stats struct {
	View     wire.View
	Slots    int // maximum of calls in flight
	Served   int // slots that the replicas have said they serve; 0: unknown
	InFlight int // calls with a slot
	Waiting  int // calls waiting for a slot

	Invoked, Completed uint64
	Reads              uint64 // calls tried without ordering
	Fallbacks          uint64 // of these, calls that were ordered in the end
	Retransmissions    uint64 // after a timeout
	SentToAll          uint64 // requests whose first copy went to all replicas, although the primary alone needs it
	Avoided            uint64 // times that a replica of the current epoch was avoided as replier, carrier or reader
	Carried            uint64 // calls whose request one replica passed on to the others
	MissingResults     uint64 // calls whose replier did not send the agreed result
	LateReplies        uint64 // to completed calls; normal for the slowest replica
	LastNumber         uint64 // largest request number used

	Replicas []ReplicaStats // of the current epoch; a new machine takes over the counts of its number
}

// ReplicaStats counts one replica's replies.
type ReplicaStats struct {
	FaultyReplies uint64 // malformed, misaddressed, or to requests that were never made
	Matched       uint64 // replies that match the result
	Contradicted  uint64 // ordered replies contradicted by a quorum
	ReadsDiffered uint64 // read-only replies that differ from the result: concurrent writes, or lies
	Unasked       uint64 // large results that another replica was to send
}

// counters are those of the Stats that only grow.
type counters struct {
	mu sync.Mutex
	Stats
}

func (k *counters) count(what *uint64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	*what++
}

func (k *counters) faulty(from wire.Principal) {
	if from.Role == wire.RoleReplica && int64(from.ID) < int64(len(k.Replicas)) {
		k.count(&k.Replicas[from.ID].FaultyReplies)
	}
}

// Stats returns a snapshot of the counters.
func (c *Client) Stats() Stats {
	m := c.members.Load()
	c.counters.mu.Lock()
	s := c.counters.Stats
	s.Replicas = slices.Clone(s.Replicas[:m.cfg.N])
	c.counters.mu.Unlock()
	s.View = m.views.current()
	s.Waiting = int(c.waiting.Load())
	s.Slots = c.usableSlots()
	s.Served = int(c.served.Load())
	s.InFlight = c.inFlight()
	s.Avoided = m.repliers.Avoided() + m.carriers.Avoided() + m.talkers.Avoided()
	c.eachSlot(func(one *slot) { s.LastNumber = max(s.LastNumber, one.number) })
	return s
}
