package client

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"bfsd/internal/test/tier"
	"bfsd/replica/wire"
)

// lateRepliers makes calls while some repliers send each result just before the client would ask another.
func lateRepliers(t *testing.T, n int, faulty []wire.ReplicaID, calls int, check func(i int, took time.Duration, c *Client) (more bool)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, n)
		c := g.connect(func(cfg *Config) { cfg.Draw = func() float64 { return 0.5 } })
		for _, id := range faulty {
			g.lie[id] = func(r *wire.Reply) []*wire.Reply {
				if !r.Full {
					return nil
				}
				const jitter = 17.0 / 16 // of Draw
				at := time.Duration(float64(max(noticeable, 4*c.results.get())) * jitter)
				time.AfterFunc(at-2*time.Millisecond, func() { g.deliver(id, wire.Encode(r)) })
				return nil
			}
		}
		for i := range calls {
			start := time.Now()
			mustInvoke(t, c, "x", false)
			if !check(i, time.Since(start), c) {
				return
			}
		}
	})
}

// However long that takes, the client waits no longer the next time.
func TestLateRepliersCannotMakeTheClientEverMorePatient(t *testing.T) {
	tier.Long(t)
	lateRepliers(t, 7, []wire.ReplicaID{2, 5}, 5000, func(i int, took time.Duration, c *Client) bool {
		if took > 2*time.Second {
			t.Errorf("call %d took %v; average %v, missing results %d", i, took, c.results.get(), c.Stats().MissingResults)
			return false
		}
		return true
	})
}

// Others' results come in time, so the client prefers them.
func TestAReplierThatIsAlwaysLateIsAvoided(t *testing.T) {
	slow := 0
	var worst time.Duration
	var missing uint64
	lateRepliers(t, 4, []wire.ReplicaID{2}, 1000, func(_ int, took time.Duration, c *Client) bool {
		worst = max(worst, took)
		if took > 50*time.Millisecond {
			slow++
		}
		missing = c.Stats().MissingResults
		return true
	})
	if slow > 20 {
		t.Errorf("%d of 1000 calls took over 50 ms (worst %v); the replier was blamed %d times", slow, worst, missing)
	}
}

// A read that meets a concurrent write is ordered. The replier's answer to the read must not count as an ordered answer without a result.
func TestAnOrderedReadWaitsForItsResult(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		g.query = func(op []byte, at wire.ReplicaID) ([]byte, bool) { return fmt.Appendf(nil, "%s %v", op, at < 2), true }
		g.lateResults(func(r *wire.Reply) time.Duration {
			if r.ReadOnly {
				return 0
			}
			return noticeable / 2
		})
		c := g.connect(nil)
		mustInvoke(t, c, "x", true)
		if s := c.Stats(); s.MissingResults != 0 {
			t.Errorf("all replicas were asked for the result %d times, and the correct replier is avoided: %+v", s.MissingResults, c.members.Load().repliers.Peers)
		}
	})
}

// A read's quorum breaks after the client has begun to wait for the result; the ordered call's patience must start anew.
func TestPatienceBeginsAnewWithAnOrderedCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		g.delay = func() time.Duration { return 60 * time.Millisecond }
		lie := func(i wire.ReplicaID) {
			g.lie[i] = func(r *wire.Reply) []*wire.Reply {
				switch {
				case r.ReadOnly && r.Full:
					return nil // lost
				case r.ReadOnly && i == 3: // faulty: agrees at first
					time.AfterFunc(5*time.Millisecond, func() { g.deliver(i, wire.Encode(falsely("lie")(r)[0])) })
				case r.Full:
					time.AfterFunc(noticeable*4/5, func() { g.deliver(i, wire.Encode(r)) })
					return nil
				}
				return []*wire.Reply{r}
			}
		}
		c := g.connect(func(cfg *Config) {
			cfg.RequestTimeout = time.Second
		})
		mustInvoke(t, c, "first", false)
		g.change(func() {
			for i := range wire.ReplicaID(4) {
				lie(i)
			}
		})
		mustInvoke(t, c, "x", true)
		if s := c.Stats(); s.Fallbacks != 1 || s.MissingResults != 0 {
			t.Errorf("the result came soon after the digests, but: fallbacks %d, asked again %d; average %v", s.Fallbacks, s.MissingResults, c.results.get())
		}
	})
}
