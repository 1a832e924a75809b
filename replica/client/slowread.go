package client

import (
	"math/bits"
	"slices"

	"bfsd/replica/wire"
)

// A read that waits for the replicas' disks is slow, not lost. Ordering it would make all changes
// wait for these disks, too. So replicas say READING, and say it again if they are asked again.

// hearReading notes that a replica is reading for a call.
func (c *membership) hearReading(m *wire.Reading) {
	s := c.slotAt(m.Slot)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.in == c.id && s.open && s.number == m.Number {
		s.votes.reading |= 1 << m.Replica
	}
}

// takeReading returns the replicas that have said READING since the last time, and not yet replied.
func (s *slot) takeReading() (reading replicas) {
	s.mu.Lock()
	defer s.mu.Unlock()
	reading, s.votes.reading = s.votes.reading, 0
	return reading
}

// worthWaiting reports whether a late read should stay unordered. Faulty replicas cannot bring that
// about: either a correct one is reading, or all that the call can reach have answered or are reading.
func (a *call) worthWaiting(reading replicas) bool {
	c := a.client
	if bits.OnesCount64(uint64(reading)) > c.f {
		return true
	}
	for i, p := range c.replicas {
		if id := wire.ReplicaID(i); !reading.include(id) && !a.slot.answered(id) && c.cfg.Connected(p) {
			return false
		}
	}
	return reading != 0 && a.lacks == wantReplies && !a.slot.hasOrderedReply()
}

// askReaders repeats the read to the replicas that are at it, in case their replies get lost.
func (a *call) askReaders(reading replicas) error {
	frame, replier := a.again, a.replier
	if a.bare {
		replier = nobody
	}
	if frame == nil {
		r, err := a.request(0, replier)
		if err != nil {
			return err
		}
		frame = r.Frame()
	}
	a.sendEach(frame, reading.include)
	a.backOff()
	a.awaitReplies(a.wait)
	return nil
}

// hasOrderedReply reports whether a replica says that the read has been ordered.
func (s *slot) hasOrderedReply() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.ContainsFunc(s.votes.ordered, func(v vote) bool { return v.cast })
}
