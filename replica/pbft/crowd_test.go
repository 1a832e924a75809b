package pbft

import (
	"math/rand/v2"
	"slices"

	"bfsd/replica/auth/authtest"
	"bfsd/replica/wire"
)

// crowd keeps a call of alice in flight in each slot. Like replica/client, it sends some calls to all replicas at once, and each of
// them after 150 ms without a result.
type crowd struct {
	c         *cluster
	rng       *rand.Rand
	witnessed float64 // the share of calls that go to all replicas at once
	number    []uint64
	again     []int64 // by slot: when to send the call again
}

func newCrowd(c *cluster, slots int, witnessed float64) *crowd {
	c.bench = true
	return &crowd{
		c: c, rng: rand.New(rand.NewPCG(5, 6)), witnessed: witnessed,
		number: make([]uint64, slots), again: make([]int64, slots),
	}
}

func (u *crowd) send(slot int, flags wire.Flags, to ...int) {
	u.again[slot] = u.c.now + 150*millisecond
	u.c.request(u.c.keys.Request(alice, wire.Slot(slot), u.number[slot], flags, 0, []byte("busy")), to...)
}

// runUntil lets the clients work until a moment. stopped: this replica does not run meanwhile.
func (u *crowd) runUntil(end int64, stopped ...wire.ReplicaID) {
	c := u.c
	for c.now < end {
		u.collect()
		c.deliverNext(5 * millisecond)
		for _, n := range c.nodes {
			if c.now%(5*millisecond) == 0 && !slices.Contains(stopped, n.id) {
				n.step(Tick{})
			}
		}
	}
}

// collect takes the replies to alice, and makes the next calls.
func (u *crowd) collect() {
	replied := make([]int, len(u.number))
	current := func(r *wire.Reply) bool { return r.Client == alice && r.Number == u.number[r.Slot] }
	for _, r := range u.c.replies {
		if current(r) {
			replied[r.Slot]++
		}
	}
	quorum := u.c.cfg.quorum()
	u.c.replies = slices.DeleteFunc(u.c.replies, func(r *wire.Reply) bool {
		return r.Client == alice && (!current(r) || replied[r.Slot] >= quorum)
	})
	for slot, n := range replied {
		switch {
		case u.number[slot] == 0 || n >= quorum:
			u.number[slot]++
			if u.rng.Float64() < u.witnessed {
				u.send(slot, 0, u.c.all()...)
			} else {
				u.send(slot, 0, int(u.c.nodes[3].core.primary(u.c.nodes[3].core.view)))
			}
		case u.c.now >= u.again[slot]:
			u.send(slot, wire.FlagFullReply, u.c.all()...)
		}
	}
}

// stop makes a replica stand still for some time, like a process that its machine does not run. It then reads what has arrived, in
// the same order. Messages take oneWay.
func (u *crowd) stop(id wire.ReplicaID, d, oneWay int64) {
	c, began, before := u.c, u.c.now, u.c.route
	due := func(e envelope, at int64) int64 {
		if e.to == authtest.Replica(id) && at >= began && at < began+d {
			return began + d + (at-began)/1000
		}
		return at
	}
	for i := range c.net {
		c.net[i].due = due(c.net[i], c.net[i].due)
	}
	c.route = func(e envelope) []int64 { return []int64{due(e, c.now+oneWay) - c.now} }
	u.runUntil(began+d, id)
	c.route = before
}
