// Package sample decides how many of a client's small requests go to all replicas, although only the
// primary needs them. The backups can time the primary on these samples alone ("Slow primaries" in
// replica/pbft/internal/pacemaker/README.md), and each costs as many messages as a second call.
//
// A client cannot tell a slow primary from a long link, a slow disk or a queue. So it only compares
// calls with earlier samples, and leaves the verdict to the backups.
package sample

import (
	"sync"
	"time"
)

// A round is the time of one call. The calls of a round share their delays, so they count as one.
const (
	// rounds is the usual distance between samples, and the memory of the average.
	rounds = 32
	// series is the number of samples that set a limit. Backups need fewer to replace a primary that
	// is late by a thirtieth of their timeout.
	series = 16
	// hearing is how long samples must take together before slower calls count as usual. The backups
	// wish for another primary when it has cost a third of that.
	hearing = 400 * time.Millisecond
)

// Sampler is safe for concurrent use. Its zero value begins with an audit, because the primary may
// be slow already.
type Sampler struct {
	mu      sync.Mutex
	average time.Duration // of all calls
	limit   time.Duration // an audit runs while the average is higher
	audit   float64       // samples in each round; 0: no audit runs

	count int // samples of the current series
	sum   time.Duration
	heard time.Duration // the sum of the last series in a row that were above the limit
}

// Share is the probability that a request is a sample while so many calls are in flight.
func (s *Sampler) Share(calls int) float64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return min(1, max(1.0/rounds, s.audit)/float64(max(1, calls)))
}

// Took records the time of a call, and how many were in flight.
func (s *Sampler) Took(d time.Duration, calls int, sampled bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.average += (d - s.average) / time.Duration(rounds*max(1, calls))
	s.limit = min(s.limit, 3*s.average) // a load that has ended excuses nothing
	if s.audit == 0 && s.average > s.limit {
		s.audit = 1
		s.count, s.sum = 0, 0
	}
	if sampled {
		s.count++
		s.sum += d
	}
	if s.count == series {
		s.endSeries()
	}
}

// endSeries accepts the time of the samples, once the backups have judged those. If the other calls
// take much longer, the primary may be prompt only when it is watched. The audit then goes on, and
// grows steeply with the difference.
func (s *Sampler) endSeries() {
	mean := max(1, s.sum/series)
	s.heard += s.sum
	s.count, s.sum = 0, 0
	if s.limit > 0 && mean > s.limit && s.heard < hearing {
		return
	}
	s.heard = 0
	s.average = max(s.average, mean)
	s.limit = 2 * mean
	s.audit = 0
	if excess := float64(s.average) / float64(s.limit); excess > 1 {
		s.audit = excess * excess * excess
	}
}
