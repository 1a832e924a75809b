package client

import (
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"bfsd/replica/wire"
)

// The client would wait 50 ms for a request that only the primary has.
func TestWaitingInAQueueIsNoLostRequest(t *testing.T) {
	const calls, never = 32, time.Hour
	for name, k := range map[string]struct {
		turn        func(i int) time.Duration
		from, until time.Duration // of the first retransmission
	}{
		"the queue moves":         {func(i int) time.Duration { return time.Duration(i) * 10 * time.Millisecond }, never, never},
		"it moves too slowly":     {func(i int) time.Duration { return time.Duration(i) * 40 * time.Millisecond }, 800 * time.Millisecond, 900 * time.Millisecond},
		"it stops after 90 ms":    {func(i int) time.Duration { return time.Duration(i+i/10*1000) * 10 * time.Millisecond }, 140 * time.Millisecond, 150 * time.Millisecond},
		"later ones are in front": {func(i int) time.Duration { return time.Duration(calls-i) * 10 * time.Millisecond }, 50 * time.Millisecond, 60 * time.Millisecond},
	} {
		synctest.Test(t, func(t *testing.T) {
			g := newGroup(t, 4)
			g.delay = func() time.Duration { return time.Microsecond }
			c := g.connect(func(cfg *Config) { cfg.Slots = calls })
			mustInvoke(t, c, "first", false)
			var began time.Time
			first := never
			g.change(func() {
				g.lose = func(_ wire.ReplicaID, r *wire.Request) bool {
					if r.Full() {
						first = min(first, time.Since(began))
						return false
					}
					i, _ := strconv.Atoi(string(r.Op))
					time.AfterFunc(k.turn(i), func() {
						g.mu.Lock()
						defer g.mu.Unlock()
						g.order(0, r)
					})
					return true
				}
			})
			began = time.Now()
			var all sync.WaitGroup
			for i := range calls {
				all.Go(func() { mustInvoke(t, c, strconv.Itoa(i), false) })
				time.Sleep(time.Microsecond) // simulated
			}
			all.Wait()
			time.Sleep(never) // all that is on its way arrives
			g.change(func() {
				if first < k.from || first > k.until {
					t.Errorf("%s: the first retransmission comes after %v, want %v to %v", name, first, k.from, k.until)
				}
			})
		})
	}
}
