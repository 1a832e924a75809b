package client

import (
	"errors"
	"slices"

	"bfsd/internal/base/quorum"
	"bfsd/replica/wire"
)

// ErrOvertaken means that the group has executed a later request of an earlier process with this client's key. The call may
// have been executed before that one; after it, numbers that are lower are not.
//
// An earlier process used numbers ahead of the time if its clock was ahead, or behind the last number (numbers.go). Its last
// requests may still be on their way when the next process asks for the last number. Replicas answer a call that was overtaken
// with the later one's reply, and f+1 of them prove it. The slot then goes on above that number. Replicas that have forgotten the large
// result of an ordered read say the same, with the next number and no digest, so that Call repeats the read.
var ErrOvertaken = errors.New("the result is unknown, because an earlier process with this client's key has made a later request")

// ErrNumbersUsedUp means that no request number is left under this client's key. Nothing was sent.
var ErrNumbersUsedUp = errors.New("the request numbers of this client's key are used up, or the key has been replaced: use a new key")

// later handles a reply to a higher number than the slot has used. It counts for the open call alone, so that lies of
// different times do not add up to f+1. The caller holds the slot's lock.
func (c *membership) later(s *slot, r *wire.Reply) {
	if r.ReadOnly {
		c.counters.count(&c.counters.LateReplies) // an earlier process's read, which was not ordered and overtakes nothing
		return
	}
	if s.open {
		s.later[r.Replica] = r.Number
	}
	executed := quorum.Reached(slices.Clone(s.later), c.f)
	if executed <= s.number {
		if r.Digest != wire.NullDigest || r.Number != s.number+1 {
			c.counters.count(&c.counters.Replicas[r.Replica].FaultyReplies) // the request never existed, as far as we know
		}
		return
	}
	s.passed = max(s.passed, executed)
	if s.open && !s.asks {
		s.overtaken = true
		s.wake()
	}
}

// isOvertaken reports whether the call in a slot will never be executed any more.
func (s *slot) isOvertaken() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.overtaken
}
