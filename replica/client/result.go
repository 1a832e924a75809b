package client

import (
	"fmt"
	"time"

	"bfsd/replica/wire"
)

// noticeable is the delay from which on the client does something about a replica that is later than others: it asks another one, or
// avoids this one. A correct replica is often a little late, because its disk or processor is busy.
const noticeable = 10 * time.Millisecond

// resultTime is how long the replier may lag behind a quorum of matching digests before another one is asked for the result. The results of
// calls beside this one may come first over this host's link, which a further copy would only delay. Asking again also sends a large
// request again. At the end of its turn a replier shares the link with the next one, so it gets up
// to twice the time while results do come late. No more: a faulty one sends as slowly as it likes.
func (a *call) resultTime() time.Duration {
	least := min(noticeable*time.Duration(max(a.beside, a.client.inFlight())), a.client.cfg.RequestTimeout)
	if len(a.frames) > 0 {
		least = max(least, min(a.since.Sub(a.begun), a.client.cfg.RequestTimeout)) // as long as everything else took
	}
	return max(least, a.patient, min(2*least, a.client.delivered.late()))
}

// inFlight counts the calls in flight.
func (c *Client) inFlight() int { return c.usableSlots() - len(c.tokens) }

// askForResult asks for the result that a quorum agrees on but the replier did not send: first another replica, and then all. All at once
// would fill this host's link with copies of a large one.
func (a *call) askForResult() error {
	c := a.client
	if a.lacks == wantResult && a.queues(a.replier) && a.leaves() {
		a.since = c.cfg.Time.Now() // the replier cannot answer yet
		a.awaitReplies(a.resultTime())
		return nil
	}
	if !a.bare {
		c.repliers.Strike(int(a.replier), c.now())
		if !a.second {
			c.counters.count(&c.counters.MissingResults)
		}
	}
	other, _ := c.repliers.Pick(c.now(), func(i int) bool { // the request would wait behind one that is still leaving
		id := wire.ReplicaID(i)
		return (a.bare || id != a.replier) && c.heard(id) && !a.queues(id) && a.slot.agrees(id, c.quorum())
	})
	if other < 0 || a.second {
		return a.resend()
	}
	c.repliers.Done(int(a.replier), 1)
	c.repliers.Ask(other, 1)
	a.replier, a.second, a.bare = wire.ReplicaID(other), true, false
	a.slot.pass(a.replier, true)
	frame := a.retry()
	if frame == nil {
		r, err := a.request(0, a.replier)
		if err != nil {
			return fmt.Errorf("asking another replica for the result: %w", err)
		}
		frame = r.Frame()
	}
	trip := a.took(a.begun) // the request must get there first
	if len(frame) <= c.cfg.LargeRequest {
		trip = min(trip, c.latency.get())
	}
	a.lacks = wantResult
	a.awaitReplies(trip + a.resultTime())
	a.sendTo(a.replier, frame)
	return nil
}
