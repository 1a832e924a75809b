package client

import (
	"sync"
	"time"

	"bfsd/replica/lease"
	"bfsd/replica/wire"
)

// slot is one of the client's request streams, with one call at a time. The goroutine in Invoke owns the call; the
// links' readers add replies.
type slot struct {
	id      wire.Slot
	numbers wire.Numbers // of the client's key
	number  uint64       // of the current or last call; only the owner changes it, holding mu
	passed  uint64       // all later calls have higher numbers
	call    call         // of callInSlot; only the owner uses it

	mu      sync.Mutex
	in      uint64 // the membership whose replies count; only the owner changes it
	open    bool   // a call awaits its result
	asks    bool   // the call queries the last number, so no quorum completes it
	replier wire.ReplicaID
	asked   replicas // for the result of this call
	votes   votes
	offer   offer
	watch   *lease.Watch // of this call

	decisions []decision // the newest last: later calls may end before the last reply to a call

	result    Outcome
	complete  bool     // result is the call's
	digested  bool     // some replicas sent only the digest of the last result
	later     []uint64 // by replica: the number that it answered during this call, if this slot has not used it
	overtaken bool     // the call will not be executed any more (overtaken.go)

	nudge chan struct{} // tells the owner to look at the result, the votes or the time; capacity 1
	time  Time
	timer callTimer // nudges, too; only the owner uses it
}

func newSlot(id wire.Slot, in *membership, floor uint64, numbers wire.Numbers, t Time) *slot {
	s := &slot{
		id: id, numbers: numbers, number: max(floor, numbers.At(t.Now().UnixNano())), nudge: make(chan struct{}, 1), time: t,
	}
	s.timer = callTimer{time: t, wake: s.wake, stop: func() {}}
	s.enter(in)
	return s
}

// eachSlot passes one slot after the other to use, under its lock.
func (c *Client) eachSlot(use func(*slot)) {
	for _, slots := range [...][]*slot{c.slots, *c.added.Load()} {
		for _, s := range slots {
			s.mu.Lock()
			use(s)
			s.mu.Unlock()
		}
	}
}

// enter drops all that the replicas of another epoch have said. The caller holds mu.
func (s *slot) enter(in *membership) {
	s.in, s.later, s.overtaken, s.asked = in.id, make([]uint64, in.cfg.N), false, 0
	s.votes.init(in.cfg.N)
	s.votes.reset(s.votes.isRead)
	s.decisions = nil
}

// repeat moves the open call to another epoch. It returns false if the call has its result.
func (s *slot) repeat(in *membership, replier wire.ReplicaID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.enter(in)
	s.replier = replier
	return s.open
}

// begin opens a call with the slot's next number.
//
// Numbers follow the clock and stay above those used before (numbers.go). Each of the client's keys has its own range
// of numbers (wire.Numbers); later keys have higher ones. No number serves twice: the replicas would answer the second
// call with the result of the first.
func (s *slot) begin(in *membership, readOnly bool, replier wire.ReplicaID, limit numberLimit) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if max(s.number, s.passed) >= s.numbers.Last() {
		return ErrNumbersUsedUp
	}
	number := s.next()
	if limit.highest != 0 && number > limit.highest {
		number = limit.highest - s.jitter(s.time.Now().UnixNano())
		if !limit.mayLag || number <= max(s.number, s.passed) {
			return errOutOfReach
		}
	}
	s.number = number
	if s.in != in.id {
		s.enter(in)
	}
	s.open, s.overtaken, s.watch = true, false, in.expect()
	clear(s.later)
	s.replier, s.asked, s.offer = replier, 0, offer{}
	s.votes.reset(readOnly)
	select {
	case <-s.nudge:
	default:
	}
	return nil
}

// next returns a number above all that the slot has used or passed, if there is one. The caller holds mu.
//
// Numbers that are ahead of the clock still depend on it. If they only counted, a machine that
// returns to a snapshot would use the same ones again, and get the results of other calls.
func (s *slot) next() uint64 {
	now, number := s.time.Now().UnixNano(), max(s.number, s.passed)+1
	if number > s.numbers.At(now+int64(time.Millisecond)) {
		number += s.jitter(now)
	}
	return min(max(number, s.numbers.At(now)), s.numbers.Last())
}

// jitter returns a small difference of numbers that depends on the time in nanoseconds.
func (s *slot) jitter(now int64) uint64 {
	const stepMax = 100 * time.Microsecond // less than a call takes, so the clock catches up
	return s.numbers.At(now%int64(stepMax)) - s.numbers.At(0)
}

// end closes the call. It returns a result that arrived at the last moment, otherwise false.
func (s *slot) end() (Outcome, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open, s.asks = false, false
	s.votes.reset(false)
	result, ok := s.result, s.complete
	s.result, s.complete = Outcome{}, false
	return result, ok
}

// missing returns what the call still needs; wantNothing if the result has arrived.
func (s *slot) missing(quorum int) want {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.open {
		return wantNothing
	}
	return s.votes.missing(quorum, s.replier)
}

// answered reports whether a replica has replied to the call.
func (s *slot) answered(id wire.ReplicaID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.votes.ordered[id].cast || s.votes.reads[id].cast
}

// agrees reports whether a replica's vote is for the result that a quorum agrees on.
func (s *slot) agrees(id wire.ReplicaID, quorum int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.votes.agreed(quorum)
	return r != nil && s.votes.like(r)[id].cast && s.votes.like(r)[id].Digest == r.Digest
}

// pass makes a replica the one that is to send the result. asked: it was asked again, and its vote so far has only the digest.
func (s *slot) pass(replier wire.ReplicaID, asked bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.replier, s.votes.asked = replier, asked
}
