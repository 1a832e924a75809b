package world

import (
	"context"
	"testing"
	"time"

	"bfsd/internal/test/tier"
	"bfsd/replica/client"
)

// A replica misses a second of large writes over a slow network. It comes back soon after the last write, and does not ask for the same
// contents again and again, which would fill its link for ever.
func TestALateReplicaDoesNotFloodItsLink(t *testing.T) {
	tier.Long(t)
	const late = 1
	rate := gigabit / 10
	overLinks(t, rate, func(ctx context.Context, w *world, c *client.Client) {
		cutOff := func(cut bool) {
			me := w.hosts[late].machine
			for _, other := range w.net.machines {
				if other != me {
					w.net.set(other, me, func(l *line) { l.cut = cut })
					w.net.set(me, other, func(l *line) { l.cut = cut })
				}
			}
		}
		time.AfterFunc(time.Second, func() { cutOff(true) })
		time.AfterFunc(2*time.Second, func() { cutOff(false) })
		w.all(ctx, c, setLarge)
		began, target := time.Now(), w.executed(ctx, 0)
		for w.executed(ctx, late) < target {
			if time.Since(began) > 3*valuesTime(rate) {
				w.failf("replica %d lacks batches %v after the last write", late, time.Since(began))
				return
			}
			time.Sleep(100 * time.Millisecond)
		}
		sent := 0.0
		for _, h := range w.hosts {
			sent += float64(h.sent) / largeValues / largeValue
		}
		if sent > 6 { // three copies are necessary
			w.failf("the replicas sent each other %.1f times the data", sent)
		}
	})
}
