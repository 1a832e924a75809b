package pbft

import (
	"fmt"
	"testing"

	"bfsd/internal/test/tier"
	"bfsd/replica/auth/authtest"
	"bfsd/replica/wire"
)

// carry sends a request to one replica, for it to pass on to all others.
func (c *cluster) carry(r *wire.Request, carrier int) {
	m := wire.NewCarry(1<<len(c.nodes)-1, r)
	c.post(envelope{from: authtest.Client(r.Client), to: authtest.Replica(wire.ReplicaID(carrier)), frame: wire.Encode(m), msg: m})
	c.deliverAll()
}

// passing counts the requests that replicas pass on.
func passing(c *cluster) *int {
	count := new(int)
	c.trace = func(_ *node, e Effect) {
		if _, ok := e.(PassOn); ok {
			*count++
		}
	}
	return count
}

func TestAnyReplicaCarriesRequests(t *testing.T) {
	c := newCluster(t, 1, largeRequests, alice)
	asked := watchAsking(c, func(envelope) []int64 { return []int64{0} })
	for i := range uint64(8) {
		c.carry(c.keys.Request(alice, 0, i+1, 0, 0, fmt.Appendf(nil, "operation %d", i+1)), int(i%4))
		c.pass(10 * millisecond)
		c.mustAccept(alice, 0, i+1, fmt.Sprintf("%d:operation %d", i+1, i+1))
	}
	if len(*asked) > 0 {
		t.Errorf("replicas fetch what a carrier sends them: %v", *asked)
	}
}

// The primary's proposal overtakes the bodies that it carries itself. Replicas learn to wait for those.
func TestCarriedRequestsAreWaitedFor(t *testing.T) {
	c := newCluster(t, 1, largeRequests, alice)
	asked := watchAsking(c, func(e envelope) []int64 {
		if e.from.Role == wire.RoleReplica && e.msg.Kind() == wire.KindRequest {
			return []int64{35 * millisecond}
		}
		return []int64{0}
	})
	for i := range uint64(8) {
		c.carry(c.keys.Request(alice, 0, i+1, 0, 0, fmt.Appendf(nil, "operation %d", i+1)), 0)
		c.pass(100 * millisecond)
		c.mustAccept(alice, 0, i+1, fmt.Sprintf("%d:operation %d", i+1, i+1))
		if i == 1 {
			*asked = nil
		}
	}
	if len(*asked) > 0 {
		t.Errorf("replicas fetch requests that a carrier is sending them: %v", *asked)
	}
}

func TestACarrierPassesARequestOnOnce(t *testing.T) {
	c := newCluster(t, 1, largeRequests, alice)
	passed := passing(c)
	r := c.keys.Request(alice, 0, 1, 0, 0, []byte("operation"))
	for range 3 {
		c.carry(r, 1)
	}
	c.carry(c.keys.Request(alice, 1, 1, 0, 0, []byte("op")), 1)
	c.carry(c.keys.Request(alice, 1, 2, wire.FlagReadOnly, 0, []byte("operation")), 1)
	if *passed != 1 {
		t.Errorf("%d requests passed on, want only the large one that is to be ordered, once", *passed)
	}
}

// Requests whose MACs convince only the carrier never execute. Their client can use it against the network only slowly,
// and other clients notice nothing.
func TestAClientCannotMakeACarrierFloodOthers(t *testing.T) {
	tier.Slow(t)
	c := newCluster(t, 1, largeRequests, alice, bob)
	passed := passing(c)
	const size = 1 << 20
	number := uint64(0)
	flood := func(requests int) {
		for range requests {
			number++
			r := c.keys.Request(alice, 0, number, 0, 0, make([]byte, size))
			for i := range r.Auth {
				if i != 1 {
					r.Auth[i][0]++
				}
			}
			c.carry(r, 1)
		}
	}
	flood(50)
	if *passed < 10 || *passed > carryDebt/size {
		t.Errorf("%d MiB passed on, want at most %d", *passed, carryDebt>>20)
	}
	*passed = 0
	c.pass(carryForgiven * c.nodes[1].core.cfg.ViewChangeTimeout / 4)
	flood(50)
	if *passed < 1 || *passed > carryDebt/size/4+1 {
		t.Errorf("%d MiB passed on after a quarter of the time that forgives them all", *passed)
	}
	c.carry(c.keys.Request(bob, 0, 1, 0, 0, []byte("operation")), 1)
	c.pass(50 * millisecond)
	c.mustAccept(bob, 0, 1, "1:operation")
}

// Requests that execute cost a client nothing.
func TestACarrierServesACorrectClientForEver(t *testing.T) {
	tier.Long(t)
	c := newCluster(t, 1, largeRequests, alice)
	passed := passing(c)
	for i := range uint64(40) {
		c.carry(c.keys.Request(alice, 0, i+1, 0, 0, make([]byte, 1<<20)), 1)
		c.pass(10 * millisecond)
	}
	if *passed != 40 {
		t.Errorf("%d of 40 requests passed on", *passed)
	}
}

// Replica 3 has stopped. Its own distance, up to a limit, delays the moment from which carriers leave
// it out. Another replica's distance does not.
func TestOnlyAPeersOwnDistanceAllowsItMoreLag(t *testing.T) {
	const timeout, hour = 400 * millisecond, 3_600_000 * millisecond
	for _, test := range []struct {
		name  string
		trips [wire.MaxReplicas]int64
		limit int64
	}{
		{"all are near", [wire.MaxReplicas]int64{}, 4 * timeout},
		{"it is distant", [wire.MaxReplicas]int64{3: 200 * millisecond}, 4*timeout + 1600*millisecond},
		{"another one feigns a distance", [wire.MaxReplicas]int64{2: hour}, 4 * timeout},
		{"it feigns a distance", [wire.MaxReplicas]int64{3: hour}, 12 * timeout},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := shipped(t, 1)
			c.silence(3)
			carrier := c.nodes[1]
			leftOutAfter := func(d int64) bool {
				c.runFor(d)
				carrier.step(Tick{Trips: &test.trips})
				c.says(3, &wire.Status{Replica: 3}, carrier.id)
				c.runFor(millisecond)
				return carrier.core.pulling() == 1<<3
			}
			c.request(c.keys.Request(alice, 0, 1, 0, 0, []byte("call")), 0)
			c.awaitResult(1)
			if leftOutAfter(test.limit - 20*millisecond) {
				t.Errorf("it is left out before it lags by %d ms", test.limit/millisecond)
			}
			if !leftOutAfter(40 * millisecond) {
				t.Errorf("it is not left out when it lags by %d ms", test.limit/millisecond)
			}
		})
	}
}
