package client

import (
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"bfsd/internal/test/tier"
	"bfsd/replica/wire"
)

// The primary orders a request at once when a backup has it, and one of the others every 30 ms.
func TestAPrimaryGainsLittleByASlowQueue(t *testing.T) {
	tier.Slow(t)
	for _, programs := range []int{4, 20, 60} {
		var usual, took time.Duration
		synctest.Test(t, func(t *testing.T) {
			g := newGroup(t, 4)
			var drawn atomic.Uint64
			evenly := func() float64 { return math.Mod(float64(drawn.Add(1))*math.Phi, 1) }
			g.delay, g.relays = func() time.Duration { return 500 * time.Microsecond }, true
			c := g.connect(func(cfg *Config) { cfg.Slots, cfg.Draw, cfg.RequestTimeout = 64, evenly, 150*time.Millisecond })
			const calls = 50
			work := func() time.Duration {
				began := time.Now()
				var all sync.WaitGroup
				for i := range programs {
					all.Go(func() {
						for n := range calls {
							mustInvoke(t, c, fmt.Sprint(i, n), false)
						}
					})
				}
				all.Wait()
				return time.Since(began)
			}
			usual = work()
			var queue []*wire.Request
			drip := func() {
				g.mu.Lock()
				defer g.mu.Unlock()
				for _, r := range queue {
					queue = queue[1:]
					if r.Number > g.last[r.Slot].number {
						g.order(0, r)
						return
					}
				}
			}
			g.change(func() {
				g.lose = func(to wire.ReplicaID, r *wire.Request) bool {
					if to == 0 {
						queue = append(queue, r)
					}
					return to == 0
				}
			})
			for i := range 4000 {
				time.AfterFunc(time.Duration(i)*30*time.Millisecond, drip)
			}
			took = work()
			time.Sleep(time.Hour) // all that is on its way arrives
		})
		t.Logf("%d programs: %v in place of %v", programs, took, usual)
		if took > 900*time.Millisecond+12*usual {
			t.Error("the primary gains too much")
		}
	}
}
