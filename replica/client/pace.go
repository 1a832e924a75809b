package client

import (
	"sync/atomic"
	"time"
)

// average is a moving average of durations. Of two concurrent updates one may be lost, which it tolerates.
type average struct{ atomic.Int64 }

func (a *average) get() time.Duration { return time.Duration(a.Load()) }

func (a *average) add(d time.Duration) {
	old := a.Load()
	now := old + (int64(d)-old)/8
	if old == 0 {
		now = int64(d) // not an eighth of it, which would long be the best
	}
	a.CompareAndSwap(old, max(now, 1)) // 0: nothing is known
}

// patience is from how many times its usual time on something is late: a request, a result, a carrier, or a read of states that differ each
// time. Busy machines often take twice as long as usual, but rarely four times. Questions without a usual time are asked as often.
const patience = 4

// usual is how long something usually takes. Timeouts follow it, so that a slow group (many calls, slow disks) is not flooded with
// retransmissions.
type usual struct {
	average
	floor time.Duration
}

// late is the time from which on it is late.
func (a *average) late() time.Duration { return patience * a.get() }

// took counts twice the usual time at most. Otherwise one call that waited for a dead primary's successor would make the next
// calls wait several times as long for the next dead primary.
func (u *usual) took(d time.Duration) { u.add(min(d, max(u.floor/2, 2*u.get()))) }

// tookBeside is took for one of so many calls in flight. These share their delays, so together they
// lower the average as much as one does. Otherwise one quick batch would erase it.
//
// The times of results must not be weighed like that: late ones would count more than timely ones,
// so f repliers could raise the time that the client gives them.
func (u *usual) tookBeside(d time.Duration, calls int) {
	if old := u.get(); d < old {
		d = old - (old-d)/time.Duration(max(1, calls))
	}
	u.took(d)
}

// timeout is the time from which on it is late, but between one and waitMax times the floor.
func (u *usual) timeout() time.Duration { return min(max(u.late(), u.floor), waitMax*u.floor) }
