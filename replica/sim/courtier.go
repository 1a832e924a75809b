package sim

import (
	"math/rand/v2"

	"bfsd/replica/wire"
)

// courtier is a faulty client of a siege. It gives each primary requests that convince it and too few others (the "big MAC" attack,
// Clement et al., NSDI '09), as soon as a view begins or even before, and again after a while.
type courtier struct {
	faultyClient
	rng    *rand.Rand
	number uint64
	next   wire.View // the first view whose primary has got nothing yet

	friends int   // how many backups the requests also convince
	early   bool  // the next primary gets its requests before its view begins
	double  bool  // the other replicas get other requests with the same numbers, which convince them
	slots   int   // how many requests it sends at a time
	every   int64 // until it does so again in the same view; 0: never
	growing bool  // that time doubles
	due     int64
}

// courtierLooks is how often a courtier looks at the group.
const courtierLooks = millisecond

func newCourtier(self faultyClient) *courtier {
	w := self.w
	rng := stream(w.plan.secret, streamClients+uint64(self.id))
	c := &courtier{faultyClient: self, rng: rng, friends: rng.IntN(w.plan.f + 1), early: rng.IntN(2) == 0, double: rng.IntN(3) == 0, slots: 1, growing: rng.IntN(2) == 0}
	if rng.IntN(2) == 0 {
		c.slots = 1 + rng.IntN(w.plan.slots)
	}
	if rng.IntN(4) > 0 {
		c.every = millisecond << rng.IntN(12)
	}
	w.after(rng.Int64N(500*millisecond), c.look)
	return c
}

// slander makes a courtier attack a correct primary's name. The primary can order what the backups have got only after the group has
// dealt with what it has got itself, which they may take for slowness. The courtier then waits until nobody has reason for caution.
func slander(c *courtier) {
	c.friends, c.early, c.double, c.slots = 0, false, true, 1
	c.every, c.growing = second+c.rng.Int64N(second/4), true
}

// look does what is due.
func (c *courtier) look() {
	if c.w.plan.siege.silent {
		return
	}
	if p := c.w.primary(); p != nil {
		view := c.w.view()
		switch {
		case view >= c.next || c.every > 0 && c.w.now >= c.due:
			c.next, c.due = view+1, c.w.now+c.every
			if c.growing {
				c.every *= 2
			}
			c.court(view)
		case c.early && view+1 >= c.next:
			c.next = view + 2
			c.court(view + 1)
		}
	}
	c.w.after(courtierLooks, c.look)
}

// court sends the requests to the primary of a view.
func (c *courtier) court(v wire.View) {
	convinced := uint64(1) << c.w.plan.primaryOf(v)
	for _, i := range c.rng.Perm(c.w.plan.n)[:c.friends] {
		convinced |= 1 << i
	}
	c.number++
	for slot := range wire.Slot(c.slots) {
		c.send(slot, convinced)
		if c.double {
			c.send(slot, ^convinced)
		}
	}
}

// send gives a set of replicas a request that convinces only them.
func (c *courtier) send(slot wire.Slot, to uint64) {
	m := wire.NewRequest(c.id, slot, c.number, []wire.Flags{0, wire.FlagFullReply}[c.rng.IntN(2)], 0, c.w.scenario.Rogue(c.rng))
	c.sendTo(to, c.convincing(m, to), 0)
}
