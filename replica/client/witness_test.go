package client

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"bfsd/replica/wire"
)

// All replicas get a few of the requests, and all requests when calls have become slower: so they can judge the primary.
func TestReplicasWitnessSlowCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		draw := 0.0
		c := g.connect(func(c *Config) { c.Draw = func() float64 { return draw } })
		mustInvoke(t, c, "shows how long calls take", false)
		g.change(func() { g.requests = nil })
		mustInvoke(t, c, "drawn", false)
		synctest.Wait()
		if g.arrivals(1) != 1 {
			t.Errorf("replica 1 got %d requests, want the one that was drawn", g.arrivals(1))
		}
		draw = 0.9
		for range 50 { // a new client begins with an audit
			mustInvoke(t, c, "fast", false)
		}
		synctest.Wait()
		g.forget()
		mustInvoke(t, c, "fast", false)
		synctest.Wait()
		if g.arrivals(1) != 0 {
			t.Error("replica 1 got a request that was not drawn")
		}
		g.change(func() { g.delay = func() time.Duration { return 10 * time.Millisecond } })
		for range 10 {
			mustInvoke(t, c, "slow", false)
		}
		g.forget()
		mustInvoke(t, c, "slow", false)
		synctest.Wait()
		for i := range wire.ReplicaID(4) {
			if g.arrivals(i) != 1 {
				t.Errorf("replica %d got %d copies of a request in a slow group", i, g.arrivals(i))
			}
		}
	})
}

// A faulty primary may keep each request that it alone has.
func TestAPrimaryThatKeepsRequestsGetsFewAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		g.delay = func() time.Duration { return 200 * time.Microsecond }
		c := g.connect(func(cfg *Config) { cfg.Draw = func() float64 { return 0.5 } })
		const calls = 500
		var took time.Duration
		for range calls {
			alone := c.samples.Share(1) <= 0.5
			g.change(func() {
				g.lose = func(to wire.ReplicaID, r *wire.Request) bool { return alone && to == 0 && !r.Full() && !r.ReadOnly() }
			})
			began := time.Now()
			mustInvoke(t, c, "write", false)
			took += time.Since(began)
		}
		each, kept := took/calls, c.Stats().Retransmissions
		if kept == 0 || each > 3*time.Millisecond {
			t.Errorf("the primary has kept %d requests, and a call takes %v", kept, each)
		}
	})
}

// A request that the primary alone has goes to the others when the link to the primary breaks, not when the call times out.
func TestABrokenLinkDelaysNoCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		up := true
		c := g.connect(func(c *Config) {
			c.Connected = func(p wire.Principal) bool { return up || p.ID != 0 }
			c.RequestTimeout = time.Minute
		})
		mustInvoke(t, c, "first", false)
		g.change(func() { g.mute[0] = true })
		began := time.Now()
		time.AfterFunc(20*time.Millisecond, func() {
			up = false
			c.Lost(wire.Principal{Role: wire.RoleReplica})
		})
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		out, err := c.Invoke(ctx, []byte("second"), false)
		if err != nil || !strings.HasPrefix(string(out), "second") {
			t.Fatalf("the call returned %q, %v", out, err)
		}
		if took := time.Since(began); took > time.Second {
			t.Errorf("the call took %v", took)
		}
	})
}

// The time that a read waits for lost messages says nothing about the primary.
func TestALostReadIsNoSlowPrimary(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		g.delay = func() time.Duration { return 200 * time.Microsecond }
		g.lose = func(at wire.ReplicaID, r *wire.Request) bool { return r.ReadOnly() && string(r.Op) == "lost" && at < 2 }
		c := g.connect(func(cfg *Config) { cfg.Draw = func() float64 { return 0.5 } })
		for range 50 {
			mustInvoke(t, c, "write", false)
		}
		mustInvoke(t, c, "lost", true)
		synctest.Wait()
		g.forget()
		for range 200 {
			mustInvoke(t, c, "write", false)
		}
		synctest.Wait()
		if got := g.arrivals(3); got > 0 {
			t.Errorf("%d of 200 requests went to all replicas", got)
		}
	})
}

// A correct group pauses for a moment every 20 s, as disks do, and one call takes 60 ms. The client must not send all small requests to all
// replicas because of that.
func TestAGroupThatPausesRarelyGetsFewWitnesses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		var delay atomic.Int64
		delay.Store(int64(time.Millisecond))
		g.delay = func() time.Duration { return time.Duration(delay.Load()) }
		c := g.connect(nil)
		all, calls := 0, 0
		for pause := range 30 {
			delay.Store(int64(30 * time.Millisecond))
			mustInvoke(t, c, "during a pause", false)
			delay.Store(int64(time.Millisecond))
			time.Sleep(time.Second) // simulated
			synctest.Wait()
			for range 19 {
				g.forget()
				mustInvoke(t, c, "fast", false)
				synctest.Wait()
				if pause >= 10 {
					calls++
					all += g.arrivals(1)
				}
				time.Sleep(time.Second) // simulated
			}
		}
		if all > calls/4 {
			t.Errorf("replica 1 got %d of %d requests that the primary alone needs", all, calls)
		}
	})
}
