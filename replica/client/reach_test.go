package client

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"bfsd/internal/test/kit"
	"bfsd/replica/wire"
)

// shiftedTime is the time of a machine whose clock is wrong.
type shiftedTime struct {
	Time
	by time.Duration
}

func (s shiftedTime) Now() time.Time { return s.Time.Now().Add(s.by) }

// start makes a client whose clock is behind, and passes its first barrier.
func (g *group) start(behind time.Duration) *Client {
	c := g.connect(func(c *Config) { c.Slots, c.Time = 2, shiftedTime{machineTime{}, -behind} })
	kit.Must(g.t, c.Barrier(g.t.Context()))
	return c
}

// abandonChange ends a client while a faulty primary holds its change. It returns that request.
func (g *group) abandonChange(c *Client) (held *wire.Request) {
	g.change(func() {
		g.lose = func(_ wire.ReplicaID, r *wire.Request) bool {
			if string(r.Op) == "abandoned" {
				held = r
			}
			return held != nil
		}
	})
	ctx, cancel := context.WithTimeout(g.t.Context(), 50*time.Millisecond)
	defer cancel()
	_, err := c.Invoke(ctx, []byte("abandoned"), false)
	c.Close()
	g.change(func() { g.lose = func(wire.ReplicaID, *wire.Request) bool { return false } })
	if err == nil || held == nil {
		g.t.Fatalf("the change was not held: %v", err)
	}
	return held
}

func TestAnAbandonedChangeLosesWhateverTheNextClockShows(t *testing.T) {
	for _, idle := range []time.Duration{0, 3 * time.Second, time.Minute, 24 * time.Hour} {
		for _, back := range []time.Duration{0, 2 * time.Second, idle, idle + time.Hour} {
			synctest.Test(t, func(t *testing.T) {
				g := newGroup(t, 4)
				c := g.start(0)
				mustInvoke(t, c, "first", false)
				time.Sleep(idle) // simulated
				mustInvoke(t, c, "read", true)
				held := g.abandonChange(c)
				mustInvoke(t, g.start(back), "confirmed", false)
				g.change(func() { g.order(0, held) })
				if slices.Contains(g.executions(), "abandoned") {
					t.Errorf("idle for %v, clock set back by %v: the abandoned change was executed last", idle, back)
				}
			})
		}
	}
}

// Replicas take a change with a number above a lease's life for the holder's own, and recall nothing.
func TestALeaseBeginsAboveAnAbandonedChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		held := g.abandonChange(g.start(0))
		c := g.connect(func(c *Config) { c.Time = shiftedTime{machineTime{}, -1500 * time.Millisecond} })
		c.Leases()
		mustInvoke(t, c, "read", true)
		if life := c.firstOfLife(); life <= held.Number {
			t.Errorf("the life begins at %d, the abandoned change has %d", life, held.Number)
		}
	})
}

func TestOnlyAChangeAfterAPauseCostsAnEmptyRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		c := g.start(0)
		for _, step := range []struct {
			pause, delay time.Duration
			requests     int
		}{
			{0, time.Millisecond, 1},
			{4 * time.Second, time.Millisecond, 1},
			{4 * time.Second, time.Millisecond, 1},
			{time.Hour, time.Millisecond, 2},
			{0, time.Millisecond, 1},
			{time.Hour, 6 * time.Second, 2}, // the empty request itself takes longer than such a pause
		} {
			time.Sleep(step.pause) // simulated
			g.mu.Lock()
			g.delay = func() time.Duration { return step.delay }
			g.mu.Unlock()
			before := len(g.executions())
			mustInvoke(t, c, "change", false)
			if got := len(g.executions()) - before; got != step.requests {
				t.Errorf("%+v: %d requests were executed", step, got)
			}
		}
	})
}
