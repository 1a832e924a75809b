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

// All replicas get a few of the requests, and all requests while calls take long: so they can judge the primary.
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
		mustInvoke(t, c, "fast", false)
		synctest.Wait()
		if g.arrivals(1) != 1 {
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

// A faulty primary may keep a request to itself. Then all replicas get the next ones, for a while.
func TestAPrimaryThatKeptARequestGetsNoneAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		c := g.connect(nil)
		mustInvoke(t, c, "first", false)
		g.change(func() {
			g.lose = func(to wire.ReplicaID, r *wire.Request) bool {
				return to == 0 && string(r.Op) == "kept" && r.Flags&wire.FlagFullReply == 0
			}
		})
		mustInvoke(t, c, "kept", false)
		for range 30 { // until calls seem fast again
			mustInvoke(t, c, "fast", false)
		}
		for _, k := range []struct {
			op   string
			want int
		}{{"next", 1}, {"long after", 0}} {
			g.forget()
			mustInvoke(t, c, k.op, false)
			synctest.Wait()
			if got := g.arrivals(1); got != k.want {
				t.Errorf("%s: replica 1 got %d requests, want %d", k.op, got, k.want)
			}
			time.Sleep(time.Second) // simulated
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

func TestSteadyCallsHaveFewWitnesses(t *testing.T) {
	for _, k := range []struct {
		took  time.Duration
		calls int
		most  float64
	}{
		{time.Millisecond, 1, 0.1},
		{1800 * time.Microsecond, 1, 0.25}, // other calls, or a busier machine
		{3 * time.Millisecond, 20, 0.1},
		{8 * time.Millisecond, 64, 0.1},
	} {
		var p pace
		for range 100 {
			p.took(time.Millisecond, 1)
		}
		for range 100 {
			p.took(k.took, k.calls)
		}
		if share := p.witnessed(); share > k.most {
			t.Errorf("%.2f of the requests go to all replicas, though %d calls at a time take only %v", share, k.calls, k.took)
		}
	}
}

func TestSlowCallsBesideOthersHaveWitnesses(t *testing.T) {
	var p pace
	for range 100 {
		p.took(40*time.Millisecond, 20)
	}
	if share := p.witnessed(); share < 1.0/20 {
		t.Errorf("only %.3f of the requests go to all replicas, though each of 20 calls takes 40 ms", share)
	}
}

// A slow primary that delays only requests without witnesses delays few, although several calls are in flight.
func TestAllSlowCallsOfAFewHaveWitnesses(t *testing.T) {
	for calls, each := range map[int]time.Duration{2: 7 * time.Millisecond, 4: 15 * time.Millisecond, 20: 70 * time.Millisecond} {
		var p pace
		for range 100 {
			p.took(each, calls)
		}
		if share := p.witnessed(); share < 1 {
			t.Errorf("%.2f of the requests go to all replicas, though each of %d calls takes %v", share, calls, each)
		}
	}
}

// Calls that wait for disks take as long beside others as alone. When the others end, the primary must not look slow.
func TestABurstLeavesNoWitnesses(t *testing.T) {
	for _, call := range []time.Duration{time.Millisecond, 2 * time.Millisecond} {
		var p pace
		several := func(calls int) {
			for range 100 {
				p.took(call, calls)
			}
		}
		several(1)
		before := p.witnessed()
		several(20)
		several(1)
		if after := p.witnessed(); after > 1.5*before {
			t.Errorf("%v: %.2f of the requests go to all replicas, %.2f before the burst", call, after, before)
		}
	}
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
