package client

import (
	"errors"

	"bfsd/replica/wire"
)

// Replicas ignore the slots beyond their own client_slots, which may be lower than this client's.
// Silence alone does not show that: the primary may be slow, or hold the request back. So a call that
// times out probes each replica that has never answered in its slot on the current link. It asks for
// the last number in that slot, and then in slot 0, which always exists. A correct replica answers
// both by itself, and in that order. If 2f+1 keep answering only the second question, no quorum
// serves the slot, and the client stops using it.

// probesNeeded is how many probes a replica must fail, because a full queue may lose a single frame.
const probesNeeded = 3

// slotProbe is what a replica's current link has shown about a slot.
type slotProbe struct {
	served   bool // it has answered in the slot
	controls int  // its answers in slot 0
	relinked bool // the link is younger than the slot's call
}

// errUnserved means that a request has not been executed and never will be, so another slot may take it.
var errUnserved = errors.New("the replicas have fewer client_slots than this client")

// slotLostError means that the replicas may have executed a request before they restarted without its
// slot. As after ErrOvertaken, they will not any more.
type slotLostError struct{}

func (slotLostError) Unwrap() error { return ErrOvertaken }
func (slotLostError) Error() string {
	return "the result is unknown, because the replicas have restarted with fewer client_slots"
}

// probeSlot sends a probe. The number of the question in slot 0 names the probed slot, and is too low
// to displace a read.
func (a *call) probeSlot() error {
	c, s := a.client, a.slot
	if c.dialer == nil || c.cfg.NoReadOnly || s.id == 0 { // others' links may lose any frame
		return nil
	}
	var silent replicas
	s.mu.Lock()
	number := min(s.number+1, s.numbers.Last()) // its answers must count for no call
	s.passed = max(s.passed, number)
	for id, p := range s.probes {
		if !p.served {
			silent |= 1 << id
		}
	}
	s.mu.Unlock()
	if silent == 0 {
		return nil
	}
	if err := c.askIn(s.id, number, silent); err != nil {
		return err
	}
	return c.askIn(0, s.numbers.At(0)+uint64(s.id), silent)
}

// askIn asks those of some replicas that have a link for the last number.
func (c *membership) askIn(slot wire.Slot, number uint64, whom replicas) error {
	r := wire.NewPagedRequest(c.cfg.ID, slot, number, wire.FlagReadOnly|wire.FlagFullReply, 0, wire.LastNumberQuestion(), nil)
	if err := c.authenticate(r); err != nil {
		return err
	}
	for id, to := range c.replicas {
		if whom.include(wire.ReplicaID(id)) && c.cfg.Connected(to) {
			c.cfg.Send(to, r.Frame())
		}
	}
	return nil
}

// hearControl counts a reply if it is to the second question of a probe.
func (c *membership) hearControl(r *wire.Reply) {
	id := r.Number - c.slots[0].numbers.At(0)
	if r.Slot != 0 || id == 0 || id >= uint64(len(c.slots)) {
		return
	}
	s := c.slots[id]
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.in != c.id {
		return
	}
	p := &s.probes[r.Replica]
	p.controls++
	if p.controls == probesNeeded {
		s.wake()
	}
}

// resetProbes forgets a replica's answers, because it may have restarted with another setting.
func (c *membership) resetProbes(of wire.Principal) {
	c.eachSlot(func(s *slot) {
		if s.in == c.id && int64(of.ID) < int64(len(s.probes)) {
			s.probes[of.ID] = slotProbe{relinked: true}
		}
	})
}

// checkServed fails, and marks the slot, if a quorum ignores it. Only the slot's owner may call it.
func (s *slot) checkServed(quorum int) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	now, always := 0, 0
	for _, p := range s.probes {
		if p.served || p.controls < probesNeeded {
			continue
		}
		now++
		if !p.relinked {
			always++
		}
	}
	if now < quorum {
		return nil
	}
	s.unserved.Store(true)
	if always < quorum {
		return slotLostError{}
	}
	return errUnserved
}

// retire takes an unserved slot and its token out of use. The caller holds mu.
func (c *Client) retire(s *slot) {
	if c.retired.Add(1) == 1 {
		c.cfg.Log.Warn("the replicas have fewer client_slots than this client, which now uses fewer: give it their cluster.toml",
			"client", c.cfg.ID, "client_slots", c.cfg.Slots)
	}
	c.abandoned.finish(s, nil)
	c.clearFreeSlots()
}

func (c *Client) usableSlots() int { return c.cfg.Slots - int(c.retired.Load()) }
