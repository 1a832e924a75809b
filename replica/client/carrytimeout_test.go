package client

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"bfsd/internal/test/tier"
	"bfsd/replica/wire"
)

// The first large request falls into an outage. Then a carrier keeps requests back, which costs no more than otherwise.
func TestAnOutageDoesNotMakeTheClientPatient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		u := &uplink{g: newGroup(t, 4)}
		c := u.connect()
		mustInvoke(t, c, "small", false)
		up := time.Now().Add(30 * time.Second)
		u.g.change(func() { u.g.lose = func(wire.ReplicaID, *wire.Request) bool { return time.Now().Before(up) } })
		mustInvoke(t, c, largeOp, false)
		time.Sleep(time.Minute)
		u.g.change(func() { u.g.keeps[2] = true })
		for i := range 12 {
			since := time.Now()
			mustInvoke(t, c, largeOp, false)
			if took := time.Since(since); took > time.Second {
				t.Errorf("request %d after the outage took %v", i, took)
			}
		}
	})
}

// orderLate makes the primary wait before it orders a request, unless that is repeated.
func (g *group) orderLate(delay *time.Duration) {
	delayed := map[uint64]bool{}
	g.lose = func(to wire.ReplicaID, r *wire.Request) bool {
		if to != 0 || r.Full() || delayed[r.Number] {
			return false
		}
		delayed[r.Number] = true
		time.AfterFunc(*delay, func() {
			g.mu.Lock()
			defer g.mu.Unlock()
			g.order(0, r)
		})
		return true
	}
}

// A faulty primary orders each large request just before the client would send it again, if its timeout were three times the
// average.
func TestAPrimaryCannotBeEverLater(t *testing.T) {
	tier.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		g.relays = true
		var usual, delay time.Duration
		g.orderLate(&delay)
		c := g.connect(func(cfg *Config) { cfg.Carries = func(wire.Principal) bool { return true } })
		for i := range 100 {
			delay = max(95*time.Millisecond, min(3*usual, tooLong)) - 5*time.Millisecond
			since := time.Now()
			mustInvoke(t, c, string(make([]byte, 20_000)), false)
			took := time.Since(since)
			if usual == 0 {
				usual = took
			}
			usual += (min(took, 2*usual) - usual) / 8
			if took > time.Second {
				t.Fatalf("request %d took %v", i, took)
			}
		}
	})
}

// A carrier's link breaks while it has a request, on a network on which large requests take long.
func TestABrokenCarrierIsNotWaitedFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		g.delay = func() time.Duration { return 250 * time.Millisecond }
		var broken atomic.Bool
		c := g.connect(func(cfg *Config) {
			cfg.LargeRequest = 10
			cfg.Carries = func(wire.Principal) bool { return true }
			cfg.Connected = func(p wire.Principal) bool { return p.ID != 2 || !broken.Load() }
		})
		for range 30 {
			mustInvoke(t, c, largeOp, false)
		}
		g.change(func() { g.mute[2] = true })
		for range 3 {
			time.AfterFunc(100*time.Millisecond, func() {
				has := false
				c.members.Load().carriers.Pick(0, func(id int) bool { // holds the table's lock
					has = has || c.members.Load().carriers.Peers[2].Due > 0
					return false
				})
				if has {
					broken.Store(true)
					c.Lost(c.members.Load().replicas[2])
				}
			})
			since := time.Now()
			mustInvoke(t, c, largeOp, false)
			if took := time.Since(since); took > 1500*time.Millisecond {
				t.Errorf("it took %v", took)
			}
		}
	})
}

// lateOrders lets a faulty primary order each large request just before the client would send it again.
func lateOrders(t *testing.T, g *group, c *Client) (worst time.Duration) {
	var delay time.Duration
	g.change(func() { g.orderLate(&delay) })
	for range 80 {
		g.mu.Lock()
		delay = c.members.Load().carryTimeout() - 15*time.Millisecond
		g.mu.Unlock()
		worst = max(worst, invokeMiB(t, c))
	}
	return worst
}

// The network is slow for 20 requests, and then fast for 60.
func TestANetworkThatWasSlowOnceEarnsNoPatience(t *testing.T) {
	tier.Check(t)
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		g.relays = true
		var delay atomic.Int64
		delay.Store(int64(300 * time.Millisecond))
		g.delay = func() time.Duration { return time.Duration(delay.Load()) }
		u := &slowUplink{g: g, rate: 1_000_000}
		c := u.connect(true)
		for range 20 {
			invokeMiB(t, c)
		}
		time.Sleep(time.Minute)
		delay.Store(int64(time.Millisecond))
		u.mu.Lock()
		u.rate = 125_000_000
		u.mu.Unlock()
		for range 60 {
			invokeMiB(t, c)
			time.Sleep(300 * time.Millisecond)
		}
		if worst := lateOrders(t, g, c); worst > 1300*time.Millisecond {
			t.Errorf("on a network that is fast again, a faulty primary makes a request take %v", worst)
		}
		c.Close()
		time.Sleep(time.Hour)
	})
}
