package sim

import (
	"cmp"
	"context"
	"runtime"
	"slices"
	"time"
)

// Summary is the outcome of many runs.
type Summary struct {
	Runs     int
	Stats    Stats
	Failures []*Failure // by ascending seed
	Took     time.Duration
}

// Many runs n seeds from o.Seed on, on all processors; each run is independent. It stops early when the context ends or
// when stopAfter seeds have failed. done is called after each run, one call at a time.
func Many(ctx context.Context, o Options, n uint64, stopAfter int, done func(failed *Failure)) Summary {
	return ManyUntil(ctx, nil, o, n, stopAfter, done)
}

// ManyUntil is Many, but returns as soon as abandon is closed. Runs cannot be interrupted, so those
// that have begun end in the background, and count for nothing.
func ManyUntil(ctx context.Context, abandon <-chan struct{}, o Options, n uint64, stopAfter int, done func(failed *Failure)) Summary {
	type result struct {
		stats   Stats
		failure *Failure
	}
	var sum Summary
	began := time.Now()
	ended := make(chan result, runtime.GOMAXPROCS(0)) // abandoned runs must not block
	wanted := func() bool { return n > 0 && ctx.Err() == nil && (stopAfter <= 0 || len(sum.Failures) < stopAfter) }
	for running := 0; ; {
		for ; running < cap(ended) && wanted(); running++ {
			go func(o Options) {
				stats, failure := Run(o)
				ended <- result{stats, failure}
			}(o)
			o.Seed, n = o.Seed+1, n-1
		}
		if running == 0 {
			break
		}
		select {
		case r := <-ended:
			running--
			sum.Runs++
			sum.Stats.Add(r.stats)
			if r.failure != nil {
				sum.Failures = append(sum.Failures, r.failure)
			}
			done(r.failure)
		case <-abandon:
			n, running = 0, 0
		}
	}
	sum.Took = time.Since(began)
	slices.SortFunc(sum.Failures, func(a, b *Failure) int { return cmp.Compare(a.Seed, b.Seed) })
	return sum
}
