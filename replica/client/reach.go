package client

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"bfsd/replica/wire"
)

// A barrier and a lease need numbers above those of all changes that an earlier process has left in
// flight. Its clock may have shown any time, and the replicas cannot report a request that the
// network or a faulty primary holds. So the two processes keep a rule that needs no clock:
//
//   - A change's number is within reach of one that the group has executed for its process. After
//     a pause, an empty request goes first.
//   - A process begins beyond the reach of the last executed number (numbers.go).

// reachTime is the reach, as a time. A shorter one costs more empty requests. A longer one uses up
// a key's numbers sooner if its processes follow each other more quickly than that.
const reachTime = 5 * time.Second

// errOutOfReach means that a change was not sent, because its number would have been too high.
var errOutOfReach = errors.New("the request number is too far above the last executed one")

// reachRule is a client's part in that rule. It applies from the first Barrier or Leases on.
type reachRule struct {
	adopt    sync.Once
	applies  atomic.Bool
	earlier  atomic.Uint64 // no change of an earlier process has a higher number; 0 until that is known
	executed atomic.Uint64 // the highest number of this process's changes and empty requests with a result
}

// numberLimit bounds the number of a slot's next call. The zero value allows any.
type numberLimit struct {
	highest uint64
	mayLag  bool // if the clock is past highest, the number need not follow it
}

// reachOf returns the highest number within reach of an executed one.
func reachOf(executed uint64, numbers wire.Numbers) uint64 {
	reach := numbers.At(int64(2*reachTime)) - numbers.At(int64(reachTime))
	return min(executed, numbers.Last()-reach) + reach
}

// adoptReachRule makes the rule apply.
func (c *Client) adoptReachRule() {
	c.reach.adopt.Do(func() {
		c.reach.applies.Store(true)
		c.passEarlierChanges() // or learnNumber does, if it has yet to run
	})
}

// passEarlierChanges raises the numbers of all slots above those of earlier processes' changes.
func (c *Client) passEarlierChanges() {
	earlier := c.reach.earlier.Load()
	c.eachSlot(func(s *slot) { s.passed = max(s.passed, earlier) })
}

// noteExecuted records that a change or an empty request has its result.
func (r *reachRule) noteExecuted(number uint64) {
	for old := r.executed.Load(); old < number; old = r.executed.Load() {
		r.executed.CompareAndSwap(old, number)
	}
}

// runInReach runs an operation in the caller's slot. sent is false if its request has not left.
func (c *Client) runInReach(ctx context.Context, s *slot, o Operation, turn *largeRequest) (out Outcome, sent bool, err error) {
	var limit numberLimit
	for {
		if !o.ReadOnly && c.reach.applies.Load() {
			limit.highest = reachOf(c.reach.executed.Load(), s.numbers)
		}
		s.call = call{Operation: o, client: c.members.Load(), slot: s, turn: turn, limit: limit}
		out, err = s.call.run(ctx)
		if !errors.Is(err, errOutOfReach) {
			return out, !errors.Is(err, ErrNumbersUsedUp), err
		}
		if err := c.orderNothing(ctx, s); err != nil {
			return Outcome{}, false, err
		}
		limit.mayLag = true // each empty request may take longer than reachTime
	}
}
