package client

import "bfsd/replica/wire"

// A large request is late mostly because some link is full, which another copy would make worse. So
// the client repeats only its digest, in a RETRY. Replicas that lack it, and at which nothing is
// arriving, ask for the first copy.

// retry offers the call's request anew, and returns its RETRY; nil if it is small.
func (a *call) retry() []byte {
	if a.large == nil {
		return nil
	}
	a.slot.mu.Lock()
	defer a.slot.mu.Unlock()
	a.slot.asked, a.slot.offer = ^replicas(0), offer{digest: a.large.Digest()}
	return wire.Encode(&wire.Retry{Client: a.client.cfg.ID, Slot: a.slot.id, Number: a.large.Number, Digest: a.large.Digest()})
}

// offer is the request of a slot's last RETRY. Each replica gets it once, however often it asks.
type offer struct {
	digest       wire.Digest
	wanted, sent replicas
}

// hearFetch wakes the call whose request a replica lacks.
func (c *membership) hearFetch(m *wire.FetchRequest) {
	c.eachSlot(func(s *slot) {
		if s.in == c.id && s.open && len(m.Digests) == 1 && s.offer.digest == m.Digests[0] {
			s.offer.wanted |= 1 << m.Replica
			s.wake()
		}
	})
}

// sendWanted sends the request to the replicas that have asked for it.
func (a *call) sendWanted() {
	if a.large == nil {
		return
	}
	s := a.slot
	s.mu.Lock()
	to := s.offer.wanted &^ s.offer.sent
	s.offer.sent |= to
	s.mu.Unlock()
	for i := range a.client.replicas {
		if id := wire.ReplicaID(i); to.include(id) && !a.queues(id) {
			a.sendTo(id, a.large.Frame())
		}
	}
}
