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

// The order of goroutines decides which calls are samples, so 60 programs take 0.7 to 1.9 s. Without
// samples they would take 90 s.
func TestAPrimaryGainsLittleByASlowQueue(t *testing.T) {
	tier.Slow(t)
	for _, programs := range []int{4, 20, 60} {
		if usual, took := besideSlowQueue(t, programs, 50); took > time.Second+time.Duration(programs)*usual*2/3 {
			t.Error("the primary gains too much")
		}
	}
}

// Only samples may raise the limit at which an audit ends. With one program, the order of goroutines does not decide which calls
// are samples, so the bound can be tight.
func TestCallsThatThePrimaryKeepsDoNotEndTheAudit(t *testing.T) {
	if usual, took := besideSlowQueue(t, 1, 400); took > 3*usual {
		t.Error("want three times at most")
	}
}

// besideSlowQueue times the programs' calls with a correct primary, and then with a slow one. The slow primary orders a request at
// once when a backup has it, and one of the others every 30 ms.
func besideSlowQueue(t *testing.T, programs, calls int) (usual, took time.Duration) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		var drawn atomic.Uint64
		evenly := func() float64 { return math.Mod(float64(drawn.Add(1))*math.Phi, 1) }
		g.delay, g.relays = func() time.Duration { return 500 * time.Microsecond }, true
		c := g.connect(func(cfg *Config) { cfg.Slots, cfg.Draw, cfg.RequestTimeout = 64, evenly, 150*time.Millisecond })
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
	return usual, took
}
