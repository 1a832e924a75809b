package world

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"bfsd/internal/test/tier"
	"bfsd/replica/client"
	"bfsd/replica/config"
	"bfsd/replica/sim"
	"bfsd/replica/wire"
)

const (
	gigabit     = 117e6 // bytes per second, without TCP's and Ethernet's headers
	largeValue  = 1_000_000
	largeValues = 64
	programs    = 16
)

// valuesTime is how long all values need over one link.
func valuesTime(rate float64) time.Duration {
	return time.Duration(largeValues * largeValue / rate * float64(time.Second))
}

// overLinks runs a client's programs on a network of links with a rate. Processors are infinitely fast here, so only the protocol and
// the flow control count.
func overLinks(t *testing.T, rate float64, run func(ctx context.Context, w *world, c *client.Client)) {
	t.Helper()
	if err := four.make(4); err != nil {
		t.Fatal(err)
	}
	cluster := *four.cluster
	cluster.Durability = config.Memory
	w := &world{service: sim.KV().New, cluster: &cluster, keys: four.keys}
	w.simulate(t, func() {
		w.populate(rand.New(rand.NewPCG(1, 0)))
		for _, m := range w.net.machines {
			m.up.rate, m.down.rate = rate, rate
		}
		for _, l := range w.net.lines {
			l.distance, l.delay, l.rate = 100*time.Microsecond, 100*time.Microsecond, 0
		}
		ctx, c, end := w.serveClient()
		defer end()
		w.call(ctx, c, sim.Operation{Op: []byte("s k0 first")})
		run(ctx, w, c)
	})
}

// all has each program do its part of the operations, and returns the time.
func (w *world) all(ctx context.Context, c *client.Client, operation func(v int) sim.Operation) time.Duration {
	began := time.Now()
	var all sync.WaitGroup
	for p := range programs {
		all.Go(func() {
			for v := p; v < largeValues; v += programs {
				o := operation(v)
				o.Slot = wire.Slot(p)
				w.call(ctx, c, o)
			}
		})
	}
	all.Wait()
	return time.Since(began)
}

func setLarge(v int) sim.Operation {
	return sim.Operation{Op: append(fmt.Appendf(nil, "s b%d ", v), make([]byte, largeValue)...)}
}

// A client writes about as much as fits through its link, and no byte takes a link twice.
func TestLargeWritesFillTheLink(t *testing.T) {
	tier.Long(t)
	for _, k := range []struct{ rate, slower, share float64 }{
		{gigabit, 1.5, 1.1},
		{gigabit / 10, 1.5, 1.1},
		{gigabit / 40, 3, 1.5}, // here a request takes longer than the view-change timeout
	} {
		rate := k.rate
		t.Run(fmt.Sprintf("%.0f MB a second", rate/1e6), func(t *testing.T) {
			overLinks(t, rate, func(ctx context.Context, w *world, c *client.Client) {
				if took := w.all(ctx, c, setLarge); took.Seconds() > k.slower*valuesTime(rate).Seconds() {
					w.failf("%d writes took %v, the client's link needs %v", largeValues, took, valuesTime(rate))
				}
				for i, h := range w.hosts { // each but the primary passes a third of the data on to three others
					if share := float64(h.sent) / largeValues / largeValue; share > k.share {
						w.failf("replica %d sent %.2f times the data", i, share)
					}
				}
			})
		})
	}
}

// Large results that queue for the client's link come once.
func TestLargeReadsFillTheLink(t *testing.T) {
	tier.Long(t)
	overLinks(t, gigabit, func(ctx context.Context, w *world, c *client.Client) {
		w.all(ctx, c, setLarge)
		before := c.Stats().MissingResults
		took := w.all(ctx, c, func(v int) sim.Operation {
			return sim.Operation{Op: fmt.Appendf(nil, "g b%d", v), ReadOnly: true}
		})
		if took > valuesTime(gigabit)*5/4 {
			w.failf("%d reads took %v, the client's link needs %v; %d results were asked for again", largeValues, took, valuesTime(gigabit), c.Stats().MissingResults-before)
		}
	})
}
