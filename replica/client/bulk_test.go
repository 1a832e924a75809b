package client

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"bfsd/internal/test/tier"
	"bfsd/replica/wire"
)

const mib = 1 << 20

// path simulates the path of large requests: a fixed latency, and one or more queues in series with a rate in bytes per
// second, like networks, disks and processors.
type path struct {
	mu      sync.Mutex
	latency time.Duration
	rate    float64
	free    [3]time.Time // when each queue will be empty
	stages  int          // number of queues; 0: one
	in, max int
}

// carry sleeps until a request has passed the path.
func (p *path) carry(size int) {
	p.mu.Lock()
	p.in++
	p.max = max(p.max, p.in)
	at := time.Now()
	for i := range max(1, p.stages) {
		if p.free[i].After(at) {
			at = p.free[i]
		}
		at = at.Add(time.Duration(float64(size) / p.rate * float64(time.Second)))
		p.free[i] = at
	}
	end := at.Add(p.latency)
	p.mu.Unlock()
	time.Sleep(time.Until(end))
	p.mu.Lock()
	p.in--
	p.mu.Unlock()
}

func (p *path) set(latency time.Duration, rate float64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.latency, p.rate, p.max = latency, rate, 0
}

// carried lets callers send requests of 1 MiB for a while. It returns the bytes per second and the maximum number of
// requests in flight, both after the first tenth of the time.
func carried(t *testing.T, c *Client, p *path, callers int, d time.Duration) (rate float64, most int) {
	t.Helper()
	var all sync.WaitGroup
	var mu sync.Mutex
	bytes := 0
	began := time.Now()
	for range callers {
		all.Go(func() {
			for time.Since(began) < d {
				h, err := c.enter(t.Context(), &c.bulk, mib)
				if err != nil {
					t.Error(err)
					return
				}
				p.carry(mib)
				c.bulk.leave(h, true)
				if time.Since(began) > d/10 {
					mu.Lock()
					bytes += mib
					mu.Unlock()
				}
			}
		})
	}
	time.Sleep(d / 10)
	p.mu.Lock()
	p.max = 0
	p.mu.Unlock()
	all.Wait()
	return float64(bytes) / (0.9 * d.Seconds()), p.max
}

func TestLargeRequestsFillThePathWithoutQueueing(t *testing.T) {
	for _, k := range []struct {
		name    string
		latency time.Duration
		rate    float64
		most    int
	}{
		{"one machine", time.Millisecond, 80 * mib, 3},
		{"one network", 5 * time.Millisecond, 400 * mib, 8},
		{"another continent", 100 * time.Millisecond, 200 * mib, 45},
	} {
		t.Run(k.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newGroup(t, 4).connect(nil)
				p := &path{latency: k.latency, rate: k.rate}
				rate, most := carried(t, c, p, 64, 30*time.Second)
				if rate < 0.9*k.rate || most > k.most {
					t.Errorf("%.0f MiB/s with %d in flight, want nearly %.0f MiB/s with at most %d", rate/mib, most, k.rate/mib, k.most)
				}
			})
		})
	}
}

func TestLargeRequestsFollowAChangingPath(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newGroup(t, 4).connect(nil)
		p := &path{latency: 100 * time.Millisecond, rate: 200 * mib}
		carried(t, c, p, 64, 10*time.Second)
		p.set(time.Millisecond, 50*mib)
		carried(t, c, p, 64, 2*tooLong)
		if _, most := carried(t, c, p, 64, 10*time.Second); most > 4 {
			t.Errorf("%d in flight after the path became shorter, want at most 4", most)
		}
		p.set(50*time.Millisecond, 400*mib)
		carried(t, c, p, 64, 2*tooLong)
		if rate, _ := carried(t, c, p, 64, 10*time.Second); rate < 350*mib {
			t.Errorf("%.0f MiB/s after the path became longer, want nearly 400", rate/mib)
		}
	})
}

// A small request takes less time than a large one even without a queue, so its latency must not limit large ones.
func TestLargeRequestsFillThePathAfterASmallerOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newGroup(t, 4).connect(nil)
		p := &path{latency: 5 * time.Millisecond, rate: 200 * mib, stages: 3}
		h, err := c.enter(t.Context(), &c.bulk, 17<<10)
		if err != nil {
			t.Fatal(err)
		}
		p.carry(17 << 10)
		c.bulk.leave(h, true)
		if rate, most := carried(t, c, p, 64, tooLong/2); rate < 180*mib || most > 8 {
			t.Errorf("%.0f MiB/s with %d in flight, want nearly 200 MiB/s with at most 8", rate/mib, most)
		}
	})
}

// With requests of all sizes, and paths that change and pause, the limit soon matches the path.
func TestLargeRequestsOfAllSizesFillAnyPath(t *testing.T) {
	tier.Long(t)
	const callers, settling, measured = 64, 12 * time.Second, 10 * time.Second
	for seed := range uint64(4) {
		synctest.Test(t, func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 0))
			c := newGroup(t, 4).connect(nil)
			p := new(path)
			var inFlight, most, done atomic.Int64
			var all sync.WaitGroup
			ctx, stop := context.WithCancel(t.Context())
			change := func() (pause time.Duration) {
				p.mu.Lock()
				defer p.mu.Unlock()
				p.latency = time.Duration(float64(200*time.Microsecond) * math.Pow(500, rng.Float64()))
				p.rate, p.stages = 10*mib*math.Pow(50, rng.Float64()), 1+rng.IntN(len(p.free))
				pause = time.Duration(rng.IntN(2)*rng.IntN(100)) * time.Second
				p.free[0] = time.Now().Add(pause)
				return pause
			}
			pause := change()
			for i := range callers {
				all.Go(func() {
					sizes := rand.New(rand.NewPCG(seed, uint64(i)))
					for ctx.Err() == nil {
						size := 17<<10 + sizes.IntN(mib-17<<10)
						h, err := c.enter(ctx, &c.bulk, size)
						if err != nil {
							return
						}
						now := inFlight.Add(int64(size))
						most.Store(max(now, most.Load()))
						p.carry(size)
						inFlight.Add(-int64(size))
						done.Add(int64(size))
						c.bulk.leave(h, true)
					}
				})
			}
			for range 6 {
				time.Sleep(pause + settling)
				most.Store(0)
				done.Store(0)
				time.Sleep(measured)
				rate, flight := float64(done.Load())/measured.Seconds(), float64(most.Load())
				alone := p.latency.Seconds() + float64(p.stages)*mib/p.rate
				best := min(p.rate, callers*mib/2/alone)
				if rate < 0.7*best || flight > 3*best*alone+4*mib {
					t.Errorf("seed %d, latency %v, %d stages: %.0f of %.0f MiB/s, %.0f MiB in flight where %.0f are enough",
						seed, p.latency, p.stages, rate/mib, best/mib, flight/mib, best*alone/mib)
				}
				pause = change()
			}
			stop()
			all.Wait()
		})
	}
}

// The first request after a pause is sent alone, and may be the one that detects a dead primary.
func TestLargeRequestsAreNotSentAllAtOnceAfterAPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newGroup(t, 4).connect(nil)
		p := &path{latency: time.Millisecond, rate: 80 * mib}
		carried(t, c, p, 64, 5*time.Second)
		time.Sleep(2 * tooLong)
		p.free[0] = time.Now().Add(time.Second)
		if _, most := carried(t, c, p, 64, 10*time.Second); most > 3 {
			t.Errorf("%d in flight after the pause, want at most 3", most)
		}
	})
}

func TestOneLargeRequestWithoutResultDoesNotHoldUpOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		g.lose = func(_ wire.ReplicaID, r *wire.Request) bool { return string(r.Op) == "lost for ever" }
		c := g.connect(func(c *Config) { c.LargeRequest = 10 })
		ctx, cancel := context.WithCancel(t.Context())
		var lost sync.WaitGroup
		lost.Go(func() { _, _ = c.Invoke(ctx, []byte("lost for ever"), false) })
		synctest.Wait()
		for i := range 60 {
			expect(t, "another one", mustInvoke(t, c, "another one", false), fmt.Sprintf("another one was operation %d", i+1))
			time.Sleep(time.Second)
		}
		cancel()
		lost.Wait()
		if c.bulk.requests != 0 || c.bulk.bytes != 0 {
			t.Errorf("left over: %d in flight, %d bytes", c.bulk.requests, c.bulk.bytes)
		}
	})
}

func TestCancelledLargeRequestsMakeRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		g.lose = func(_ wire.ReplicaID, r *wire.Request) bool { return len(r.Op) > 10 }
		c := g.connect(func(c *Config) { c.LargeRequest = 10 })
		large := make([]byte, 11)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		var all sync.WaitGroup
		for range 5 { // one is sent, the others wait
			all.Go(func() {
				if _, err := c.Invoke(ctx, large, false); !errors.Is(err, context.DeadlineExceeded) {
					t.Errorf("error %v, want the context's", err)
				}
			})
			synctest.Wait()
		}
		expect(t, "a small one beside them", mustInvoke(t, c, "small", false), "small was operation 1")
		all.Wait()
		if c.bulk.requests != 0 || c.bulk.bytes != 0 || len(c.bulk.waiting) != 0 {
			t.Errorf("left over: %d in flight, %d bytes, %d waiting", c.bulk.requests, c.bulk.bytes, len(c.bulk.waiting))
		}
	})
}

// The first large request went through a late carrier. Smaller ones that are soon done show how long it should have taken.
func TestSmallerRequestsCorrectALateMeasurement(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, late := &path{latency: time.Millisecond, rate: 100 * mib}, true
		c := &Client{cfg: Config{Time: machineTime{}}}
		c.bulk.time = machineTime{}
		call := func(size int) {
			turn, err := c.enter(t.Context(), &c.bulk, size)
			if err != nil {
				t.Fatal(err)
			}
			if late {
				time.Sleep(300 * time.Millisecond)
			}
			p.carry(size)
			c.bulk.leave(turn, true)
		}
		call(mib)
		late = false
		for range 5 {
			call(mib / 8)
		}
		turn, err := c.enter(t.Context(), &c.bulk, mib)
		if err != nil {
			t.Fatal(err)
		}
		defer c.bulk.leave(turn, false)
		if usual := c.bulk.usual(); usual < 11*time.Millisecond || usual > 30*time.Millisecond {
			t.Errorf("a request of a megabyte should take %v, want 11 ms or a little more", usual)
		}
	})
}

func TestOperationsWithMuchWorkTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		g.lose = func(_ wire.ReplicaID, r *wire.Request) bool { return string(r.Op) == "copy" }
		c := g.connect(func(c *Config) { c.LargeRequest = 10 })
		ctx, cancel := context.WithCancel(t.Context())
		var all sync.WaitGroup
		for range 2 * len(c.slots) {
			all.Go(func() { _, _ = c.Call(ctx, Operation{Op: []byte("copy"), Work: 4 * mib}) })
		}
		synctest.Wait()
		if n := c.Stats().InFlight; n != 1 {
			t.Errorf("%d copies are in flight before their rate is known, want 1", n)
		} else {
			expect(t, "a write beside them", mustInvoke(t, c, "a large write", false), "a large write was operation 1")
		}
		cancel()
		all.Wait()
	})
}
