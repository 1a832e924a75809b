package client

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"bfsd/internal/test/tier"
	"bfsd/replica/auth/authtest"
	"bfsd/replica/wire"
)

// A faulty replica answers each read with a large lie, which would take half of the client's link.
func TestLiesDoNotFillTheLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		lies := 0
		g.lie[3] = func(r *wire.Reply) []*wire.Reply {
			if r.ReadOnly {
				lies++
			}
			return falsely(string(make([]byte, 32<<10)))(r)
		}
		c := g.connect(nil)
		const reads = 1000
		for range reads {
			mustInvoke(t, c, "x", true)
			time.Sleep(time.Millisecond)
		}
		s := c.Stats()
		if lies > reads/50 || s.Replicas[3].Unasked == 0 {
			t.Errorf("%d lies were sent for %d reads, and %d were counted", lies, reads, s.Replicas[3].Unasked)
		}
		for i := range wire.ReplicaID(3) {
			if n := s.Replicas[i].Unasked; n > 0 {
				t.Errorf("%d results of correct replica %d counted as unasked", n, i)
			}
		}
	})
}

// The replicas' settings say that each sends the result, and the client's do not. One replica is down, so a read needs all others.
func TestRepliesOfAllReplicasAreWelcome(t *testing.T) {
	tier.Long(t)
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		g.mute[3] = true
		for i := range wire.ReplicaID(4) {
			g.lie[i] = falsely(string(make([]byte, 32<<10)))
		}
		c := g.connect(nil)
		mustInvoke(t, c, "before", true)
		for range 2000 {
			invokeWithin(t, c, true, 10*time.Millisecond)
			time.Sleep(20 * time.Millisecond)
		}
	})
}

// The second replier gets its request at the moment when the first one's result arrives.
func TestAResultIsWelcomeAfterAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		var late atomic.Pointer[[]byte] // replica 2's result, on its way
		c := g.connect(func(cfg *Config) {
			cfg.Send = func(to wire.Principal, frame []byte) bool {
				if result := late.Swap(nil); result != nil {
					g.client.Receive(authtest.Replica(2), *result)
				}
				return g.send(to, frame)
			}
		})
		mustInvoke(t, c, "before", true)
		g.change(func() {
			g.query = func([]byte, wire.ReplicaID) ([]byte, bool) { return make([]byte, 32<<10), true }
			g.lie[2] = func(r *wire.Reply) []*wire.Reply {
				frame := wire.Encode(r)
				late.Store(&frame)
				return nil
			}
		})
		c.members.Load().repliers.Next = 2
		mustInvoke(t, c, "x", true)
		time.Sleep(50 * time.Millisecond)
		for i, r := range c.Stats().Replicas {
			if r.Unasked > 0 {
				t.Errorf("replica %d answered a request, and that counts as unasked", i)
			}
		}
	})
}

// All other replicas have failed to send results lately.
func TestAReplicaWithoutReadsIsNoReplier(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		c := g.connect(nil)
		mustInvoke(t, c, "before", true)
		g.change(func() {
			c.members.Load().checkAsked(0, &wire.Reply{Replica: 3, Full: true, Result: make([]byte, 32<<10)})
			for i := range 3 {
				c.members.Load().repliers.Strike(i, c.now())
			}
		})
		c.members.Load().repliers.Next = 3
		invokeWithin(t, c, true, 10*time.Millisecond)
	})
}
