package client

import (
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"bfsd/internal/test/tier"
	"bfsd/replica/peers"
	"bfsd/replica/wire"
)

// uplink counts the frames that leave the client's host.
type uplink struct {
	g       *group
	mu      sync.Mutex
	local   map[wire.ReplicaID]bool // replicas on the client's machine
	trips   []time.Duration         // to each replica; nil: the client has no way to ask
	large   int
	carries int
	beside  int // CARRYs for nobody
}

func (u *uplink) connect() *Client {
	return u.g.connect(func(c *Config) {
		c.LargeRequest = 10
		c.Carries = func(p wire.Principal) bool { return !u.local[wire.ReplicaID(p.ID)] }
		if u.trips != nil {
			c.RoundTrip = func(p wire.Principal) time.Duration { return u.trips[p.ID] }
		}
		c.Send = func(to wire.Principal, frame []byte) bool {
			u.mu.Lock()
			if len(frame) > 500 {
				u.large++
			}
			m, _ := wire.Decode(frame)
			switch carry, ok := m.(*wire.Carry); {
			case ok && carry.To == 0:
				u.beside++
			case ok:
				u.carries++
			}
			u.mu.Unlock()
			return u.g.send(to, frame)
		}
	})
}

var largeOp = string(make([]byte, 1000))

func TestALargeRequestLeavesTheHostOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		u := &uplink{g: newGroup(t, 4)}
		c := u.connect()
		for range 9 {
			mustInvoke(t, c, largeOp, false)
		}
		time.Sleep(time.Second) // what is on its way arrives
		if u.large != 9 || u.carries != 9 {
			t.Errorf("9 requests left in %d frames, %d of them CARRY", u.large, u.carries)
		}
		for id := range wire.ReplicaID(4) {
			if n := u.g.arrivals(id); n != 9 {
				t.Errorf("replica %d got %d of 9 requests", id, n)
			}
		}
		for id, share := range []int{0, 3, 3, 3} { // replica 0 is the primary
			if n := len(slices.DeleteFunc(slices.Clone(u.g.carried), func(at wire.ReplicaID) bool { return at != wire.ReplicaID(id) })); n != share {
				t.Errorf("replica %d carried %d of 9 requests, want %d", id, n, share)
			}
		}
	})
}

// Replica 0 is the primary.
func TestNearReplicasCarry(t *testing.T) {
	const near, far = 200 * time.Microsecond, 40 * time.Millisecond
	for _, k := range []struct {
		name     string
		trips    []time.Duration
		carriers []wire.ReplicaID
	}{
		{"one is distant", []time.Duration{near, near, far, near}, []wire.ReplicaID{1, 3}},
		{"one site", []time.Duration{near, near, 8 * near, near}, []wire.ReplicaID{1, 2, 3}},
		{"all are distant", []time.Duration{far, far, far * 3 / 2, far}, []wire.ReplicaID{1, 2, 3}},
		{"the quorum needs a distant one", []time.Duration{near, near, far, far}, []wire.ReplicaID{1, 2, 3}},
		{"a faulty one seems near", []time.Duration{far, 1, far, far}, []wire.ReplicaID{1, 2, 3}},
		{"a faulty one seems distant", []time.Duration{far, time.Hour, far, far}, []wire.ReplicaID{2, 3}},
		{"one round trip is known", []time.Duration{0, 0, far, 0}, []wire.ReplicaID{1, 2, 3}},
		{"none is known", []time.Duration{0, 0, 0, 0}, []wire.ReplicaID{1, 2, 3}},
	} {
		synctest.Test(t, func(t *testing.T) {
			u := &uplink{g: newGroup(t, 4), trips: k.trips}
			c := u.connect()
			for range 9 {
				mustInvoke(t, c, largeOp, false)
			}
			time.Sleep(time.Second) // what is on its way arrives
			carriers := slices.Compact(slices.Sorted(slices.Values(u.g.carried)))
			if !slices.Equal(carriers, k.carriers) {
				t.Errorf("%s: replicas %v carry, want %v", k.name, carriers, k.carriers)
			}
		})
	}
}

// The quorum needs the distant replica when a near one has no connection.
func TestAnUnreachableReplicaIsNotNear(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		trips := []time.Duration{1, 1, time.Second, 1}
		c := newGroup(t, 4).connect(func(c *Config) {
			c.RoundTrip = func(p wire.Principal) time.Duration { return trips[p.ID] }
			c.Connected = func(p wire.Principal) bool { return p.ID != 3 }
		})
		if set := c.members.Load().distant(); set != 0 {
			t.Errorf("replicas %04b count as distant", set)
		}
	})
}

// Small requests, reads and groups without two distant replicas do without carriers.
func TestWhatIsSentDirectly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		u := &uplink{g: newGroup(t, 4), local: map[wire.ReplicaID]bool{}}
		c := u.connect()
		mustInvoke(t, c, "small", false)
		mustInvoke(t, c, largeOp, true)
		for id := range wire.ReplicaID(3) {
			u.local[id] = true
		}
		mustInvoke(t, c, largeOp, false)
		if u.carries != 0 {
			t.Errorf("%d CARRYs, want none", u.carries)
		}
	})
}

// Only the others get them through a carrier.
func TestAReplicaOnTheClientsMachineGetsRequestsDirectly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		u := &uplink{g: newGroup(t, 4), local: map[wire.ReplicaID]bool{1: true}}
		c := u.connect()
		for range 6 {
			mustInvoke(t, c, largeOp, false)
		}
		time.Sleep(time.Second) // what is on its way arrives
		if u.large != 12 || u.carries != 6 || u.beside != 6 || slices.Contains(u.g.carried, 1) {
			t.Errorf("6 requests left in %d frames, %d of them for nobody else, and %d to the carriers %v", u.large, u.beside, u.carries, u.g.carried)
		}
		for id := range wire.ReplicaID(4) {
			if n := u.g.arrivals(id); n != 6 {
				t.Errorf("replica %d got %d of 6 requests", id, n)
			}
		}
	})
}

// With the carrier, no backup would be left to count how late the primary is.
func TestTwoBackupsOnTheClientsMachineAreNotExcused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		u := &uplink{g: newGroup(t, 4), local: map[wire.ReplicaID]bool{1: true, 2: true}}
		mustInvoke(t, u.connect(), largeOp, false)
		if u.large != 3 || u.carries != 1 || u.beside != 0 {
			t.Errorf("%d frames have left, %d for a carrier and %d for nobody else", u.large, u.carries, u.beside)
		}
	})
}

// A carrier that keeps requests back costs one of them a timeout. It gets no more for a while, then one at a time.
func TestAFaultyCarrierDelaysFewRequests(t *testing.T) {
	tier.Long(t)
	synctest.Test(t, func(t *testing.T) {
		u := &uplink{g: newGroup(t, 4)}
		u.g.keeps[2] = true
		c := u.connect()
		late, calls := 0, 0
		for began := time.Now(); time.Since(began) < 20*time.Second; calls++ {
			since := time.Now()
			mustInvoke(t, c, largeOp, false)
			switch took := time.Since(since); {
			case took > 250*time.Millisecond:
				t.Errorf("a request took %v", took)
			case took > 50*time.Millisecond:
				late++
			}
		}
		if late < 1 || late > 7 {
			t.Errorf("%d of %d requests were late, want one for each doubling of the penalty", late, calls)
		}
		u.g.mu.Lock()
		u.g.keeps[2] = false
		u.g.mu.Unlock()
		time.Sleep(time.Duration(peers.AvoidMax))
		u.g.mu.Lock()
		u.g.carried = nil
		u.g.mu.Unlock()
		for range 8 {
			mustInvoke(t, c, largeOp, false)
		}
		if !slices.Contains(u.g.carried, 2) {
			t.Errorf("the repaired carrier gets nothing: %v", u.g.carried)
		}
	})
}

// After a moment in which nothing gets through, a large request leaves the host once, as before.
func TestAnOutageDoesNotEndCarrying(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		u := &uplink{g: newGroup(t, 4)}
		c := u.connect()
		mustInvoke(t, c, largeOp, false)
		u.g.change(func() { u.g.lose = func(wire.ReplicaID, *wire.Request) bool { return u.g.retries == 0 } })
		var calls sync.WaitGroup
		for range 3 { // one for each carrier
			calls.Go(func() { mustInvoke(t, c, largeOp, false) })
		}
		calls.Wait()
		u.g.change(func() { u.g.lose = func(wire.ReplicaID, *wire.Request) bool { return false } })
		u.large = 0
		mustInvoke(t, c, largeOp, false)
		if u.large != 1 {
			t.Errorf("the next request left in %d frames, want 1", u.large)
		}
	})
}

// A primary that has stopped delays a large request, whichever replica carries it. It does not delay the next ones as their carrier.
func TestAPrimaryThatStoppedDoesNotCarry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		u := &uplink{g: newGroup(t, 4)}
		u.g.relays = true
		c := u.connect()
		op := strings.Repeat("x", 20<<10) // backups leave it to the primary at first
		mustInvoke(t, c, op, false)
		u.g.change(func() { u.g.mute[0] = true })
		late := 0
		for range 9 {
			began := time.Now()
			mustInvoke(t, c, op, false)
			if time.Since(began) > 50*time.Millisecond {
				late++
			}
		}
		if late != 1 {
			t.Errorf("%d of 9 requests were late, want the first", late)
		}
	})
}

// The first reply to a large request through a carrier lacks the result, so all replicas are asked for it.
func TestACarriedRequestIsRepeatedForItsResult(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		u := &uplink{g: newGroup(t, 4)}
		c := u.connect()
		mustInvoke(t, c, largeOp, false)
		u.g.change(func() {
			for i := range wire.ReplicaID(4) {
				u.g.lie[i] = func(r *wire.Reply) []*wire.Reply {
					if u.g.retries < 4 {
						return withoutResult(r)
					}
					return []*wire.Reply{r}
				}
			}
		})
		mustInvoke(t, c, largeOp, false)
		for i, p := range c.members.Load().carriers.Peers {
			if p.Due != 0 {
				t.Errorf("replica %d still has %d bytes to carry", i, p.Due)
			}
		}
	})
}
