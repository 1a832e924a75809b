package client

import (
	"context"
	"errors"

	"bfsd/internal/base/quorum"
	"bfsd/replica/wire"
)

// Replicas execute only request numbers above the last one executed in a slot. So numbers must grow across restarts of
// the client, which stores nothing on disk. As in the paper (TOCS §4.2: "t is a timestamp"), a number is the time in
// nanoseconds, or the last number plus one if the clock has not advanced. But clocks are set back, and machines without
// a battery start in 1970. So before its first call a client asks the replicas for its last executed number, and
// continues above it, and above the changes that may still be in flight (reach.go).
//
// The replies are not ordered and may come from different states. A number is accepted as the last one if f+1 replies
// report it or a higher one, so that f liars cannot exhaust the numbers, and if 2f+1 replies report it or a lower one,
// because these include a correct replica of the 2f+1 that answered the last call.

// learnNumber makes sure that the client's numbers are above those of its previous runs, and that it uses only
// slots that the replicas serve. Every call and barrier passes here before it takes a slot.
func (c *Client) learnNumber(ctx context.Context) error {
	if c.begun.Load() || c.cfg.NoReadOnly { // the question would be ordered, perhaps under an old number
		return nil
	}
	if err := c.wait(ctx, c.beginning); err != nil {
		return err
	}
	defer func() { c.beginning <- struct{}{} }()
	if c.begun.Load() { // the previous call has just finished it
		return nil
	}
	s, err := c.acquire(ctx, nil)
	if err != nil {
		return err
	}
	defer c.release(s)
	var asked *membership
	last, err := uint64(0), errEpochOver
	for errors.Is(err, errEpochOver) {
		asked = c.members.Load()
		last, err = asked.askNumber(ctx, s)
	}
	if err != nil {
		return err
	}
	// Numbers ahead of the time are dangerous: until the group has executed a request with one, the next process does not learn
	// of them. It could use the same numbers for other requests, and a late one would be taken for its own (promise, Giver). So
	// the group first orders something that changes nothing.
	if c.beginAbove(last) {
		if err := c.orderNothing(ctx, s); err != nil {
			return err
		}
	}
	asked.adoptSlots(s)
	c.begun.Store(true)
	return nil
}

// beginAbove raises the numbers of all slots, and reports whether they are ahead of the time.
func (c *Client) beginAbove(last uint64) (ahead bool) {
	numbers := c.slots[0].numbers
	earlier := reachOf(last, numbers)
	c.reach.earlier.Store(earlier)
	now := numbers.At(c.cfg.Time.Now().UnixNano())
	if last < now && !c.reach.applies.Load() {
		return false // commands in quick succession must not drive the numbers ahead
	}
	c.passEarlierChanges()
	return earlier >= now
}

var errEpochOver = errors.New("the client has left the epoch")

// askNumber queries all replicas until the replies suffice.
func (c *membership) askNumber(ctx context.Context, s *slot) (last uint64, err error) {
	a := call{Operation: Operation{Op: wire.LastNumberQuestion()}, client: c, slot: s}
	if err := s.begin(c, true, 0, numberLimit{}); err != nil {
		return 0, err
	}
	s.mu.Lock()
	s.asks = true
	s.mu.Unlock()
	defer func() { s.timer.stop() }()
	defer s.end()
	r, err := a.request(wire.FlagReadOnly|wire.FlagFullReply, 0)
	if err != nil {
		return 0, err
	}
	frame := r.Frame()
	wait := c.latency.timeout()
	for {
		a.awaitReplies(wait)
		a.sendAll(frame)
		for late := false; !late || c.over(); {
			if c.over() {
				return 0, errEpochOver
			}
			if err := c.await(ctx, s.nudge); err != nil {
				return 0, err
			}
			late = !c.cfg.Time.Now().Before(a.repeat)
			if last, ok := s.lastNumber(c.f); ok {
				return last, nil
			}
		}
		if !c.starting() {
			wait = min(2*wait, waitMax*c.cfg.RequestTimeout)
		}
	}
}

// lastNumber evaluates the replies so far. ok is false if more are needed. Replicas that fetch the state report no number. Then
// there may be no proof, and the replies of all must do. Fewer could be those of a liar and of a replica that lags.
func (s *slot) lastNumber(f int) (last uint64, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var said []uint64
	others := 0 // replies without a number
	for i := range s.votes.reads {
		v := &s.votes.reads[i]
		if n, ok := wire.ParseLastNumberAnswer(v.Result); ok {
			said = append(said, n)
		} else if v.cast || s.votes.ordered[i].cast {
			others++
		}
	}
	last, ok = judgeNumber(said, f)
	n := 3*f + 1
	all := len(said)+others == n
	hopeless := n-others <= f // too few could report a number to prove one
	return last, ok || all || hopeless
}

// judgeNumber returns the largest number that f+1 replicas report or exceed, and whether it is proven to be the last.
func judgeNumber(said []uint64, f int) (last uint64, isLast bool) {
	last = quorum.Reached(said, f) // which sorts them
	return last, len(said) > 2*f && said[2*f] <= last
}
