package sample

import (
	"math/rand/v2"
	"testing"
	"time"
)

const ms = time.Millisecond

type caller struct {
	Sampler
	rng *rand.Rand
}

func newCaller() *caller {
	return &caller{Sampler: Sampler{Hearing: 400 * ms}, rng: rand.New(rand.NewPCG(1, 2))}
}

// run makes rounds of calls that take one time as samples, and another otherwise.
func (c *caller) run(rounds, calls int, watched, unwatched time.Duration) (samples int, mean time.Duration) {
	for range rounds {
		share := c.Share(calls)
		for range calls {
			took, sampled := unwatched, c.rng.Float64() < share
			if sampled {
				took = watched
				samples++
			}
			c.Took(took, calls, sampled)
			mean += took
		}
	}
	return samples, mean / time.Duration(rounds*calls)
}

func TestSteadyCallsHaveFewSamples(t *testing.T) {
	for _, took := range []time.Duration{ms / 10, 4 * ms, 80 * ms, time.Second} {
		for _, calls := range []int{1, 2, 20, 64} {
			samples, _ := newCaller().run(1000, calls, took, took)
			if samples < 2*series || samples > 70 {
				t.Errorf("%d samples in 1000 rounds of %d calls that take %v", samples, calls, took)
			}
		}
	}
}

func TestSlowerCallsGetOneAudit(t *testing.T) {
	for _, calls := range []int{1, 20} {
		c := newCaller()
		c.run(200, calls, 2*ms, 2*ms)
		for range 3 {
			soon, _ := c.run(35, calls, 22*ms, 22*ms)
			later, _ := c.run(200, calls, 22*ms, 22*ms)
			afterwards, _ := c.run(200, calls, 2*ms, 2*ms)
			if soon < series || soon+later+afterwards > 4*series {
				t.Errorf("%d calls at a time: %d samples at once, %d later, and %d when calls are fast again", calls, soon, later, afterwards)
			}
		}
	}
}

func TestAPrimaryGainsLittleByFavouringSamples(t *testing.T) {
	for calls, most := range map[int]time.Duration{1: 4 * ms, 2: 5 * ms, 20: 9 * ms, 64: 12 * ms} {
		for delay := ms; delay < 80*ms; delay += delay / 2 {
			c := newCaller()
			c.run(100, calls, ms, delay)
			_, mean := c.run(1000, calls, ms, delay)
			if mean > most {
				t.Errorf("%d calls at a time take %v if samples take 1 ms and others %v", calls, mean, delay)
			}
		}
	}
}

// All requests go to all replicas while the primary is silent, so one stall delays many samples.
func TestOneStallMakesNoSlowCallsUsual(t *testing.T) {
	const stall = 250 * ms
	for _, calls := range []int{series, 4 * series} {
		c := newCaller()
		c.run(200, calls, 2*ms, 2*ms)
		for range calls {
			c.Took(stall, calls, true)
		}
		_, mean := c.run(200, calls, 2*ms, stall)
		if mean > stall/10 {
			t.Errorf("after a stall, %d calls at a time take %v", calls, mean)
		}
	}
}
