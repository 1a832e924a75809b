package transport

import (
	"testing"
	"time"
)

// docs/security.md promises the hour, also for a link that carries nothing.
func TestSessionKeysLastAnHourAtMost(t *testing.T) {
	g := newGroup(t, 1, "gateway")
	g.quick = func(c *Config) { c.DeadAfter = time.Minute } // fewer heartbeats to simulate
	g.simulate(t, func(t *testing.T, g *group) {
		g.start(t, replicaP(0), ignore)
		client := g.start(t, clientP(100), ignore)
		eventually(t, "a link", func() bool { return client.Connected(replicaP(0)) })
		for _, then := range []struct {
			after time.Duration
			links uint64
		}{{44 * time.Minute, 1}, {17 * time.Minute, 2}} {
			time.Sleep(then.after) // simulated
			if got := peerStats(t, client, replicaP(0)).Links; got != then.links {
				t.Fatalf("after another %v there have been %d links, want %d", then.after, got, then.links)
			}
		}
	})
}
