package sim

import (
	"cmp"
	"context"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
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
	var (
		sum    Summary
		final  bool // sum has been returned
		mu     sync.Mutex
		wait   sync.WaitGroup
		next   atomic.Uint64
		failed atomic.Int64
	)
	began := time.Now()
	for range runtime.GOMAXPROCS(0) {
		wait.Go(func() {
			for {
				i := next.Add(1) - 1
				if i >= n || ctx.Err() != nil || stopAfter > 0 && failed.Load() >= int64(stopAfter) {
					return
				}
				one := o
				one.Seed += i
				stats, f := Run(one)
				if f != nil {
					failed.Add(1)
				}
				mu.Lock()
				if final {
					mu.Unlock()
					return
				}
				sum.Runs++
				sum.Stats.Add(stats)
				if f != nil {
					sum.Failures = append(sum.Failures, f)
				}
				done(f)
				mu.Unlock()
			}
		})
	}
	ended := make(chan struct{})
	go func() {
		wait.Wait()
		close(ended)
	}()
	select {
	case <-ended:
	case <-abandon:
	}
	mu.Lock()
	defer mu.Unlock()
	final = true
	sum.Took = time.Since(began)
	slices.SortFunc(sum.Failures, func(a, b *Failure) int { return cmp.Compare(a.Seed, b.Seed) })
	return sum
}
