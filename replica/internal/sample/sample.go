// Package sample decides how many of a client's small requests go to all replicas, although only the
// primary needs them. The backups can time the primary on these samples alone ("Slow primaries" in
// replica/pbft/internal/pacemaker/README.md), and each costs as many messages as a second call.
//
// A client cannot tell a slow primary from a long link, a slow disk or a queue. So it only compares
// calls with earlier samples, and leaves the verdict to the backups.
package sample

import (
	"slices"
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
)

// Sampler is safe for concurrent use. It begins with an audit, because the primary may
// be slow already.
type Sampler struct {
	// Hearing is how long samples must take together before slower calls count as usual: the backups'
	// timeout. They wish for another primary when it has cost a third of that.
	Hearing time.Duration

	mu      sync.Mutex
	open    int           // small requests in flight
	sent    time.Time     // the last one
	average time.Duration // of all calls
	limit   time.Duration // an audit runs while the average is higher
	audit   float64       // samples in each round; 0: no audit runs

	times []time.Duration // of the current series
	slow  float64         // the rounds in which it had samples above the limit
	since float64         // the rounds since the last such sample; 1 at most
	heard time.Duration   // the sum of the last series in a row that were above the limit
}

// Begin notes a small request until End, and returns how many calls its round has. Requests that are
// a sample's time apart have rounds of their own, or a primary could let many wait, and serve them
// one by one unwatched.
func (s *Sampler) Begin(now time.Time) (calls int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	gap := now.Sub(s.sent)
	s.sent = now
	s.open++
	if s.limit == 0 || gap <= 0 {
		return s.open
	}
	return min(s.open, 1+int(s.limit/2/gap))
}

// End notes that a request has its result, or will get none.
func (s *Sampler) End() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open--
}

// Share is the probability that a request is a sample, in a round of so many calls.
func (s *Sampler) Share(calls int) float64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return min(1, max(1.0/rounds, s.audit)/float64(max(1, calls)))
}

// Took records the time of a call, in a round of so many.
func (s *Sampler) Took(d time.Duration, calls int, sampled bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.average += (d - s.average) / time.Duration(rounds*max(1, calls))
	s.limit = min(s.limit, 3*s.average) // a load that has ended excuses nothing
	if s.audit == 0 && s.average > s.limit {
		s.audit = 1
		s.beginSeries()
	}
	s.since = min(1, s.since+1/float64(max(1, calls)))
	if sampled && d > s.limit {
		s.slow += s.since
		s.since = 0
	}
	if sampled {
		s.times = append(s.times, d)
	}
	if len(s.times) == series {
		s.endSeries()
	}
}

func (s *Sampler) beginSeries() {
	s.times = s.times[:0]
	s.slow = 0
}

// endSeries accepts the time of the samples, once the backups have judged those. If the other calls
// take much longer, the primary may be prompt only when it is watched. The audit then goes on, and
// grows steeply with the difference.
func (s *Sampler) endSeries() {
	mean := cappedMean(s.times)
	s.heard += series * mean
	// One stall can fill a series, but the backups count it once. So the limit grows only with the
	// rounds in which they could judge.
	credible := time.Duration(float64(s.limit) * (1 + s.slow))
	s.beginSeries()
	slower := s.limit > 0 && mean > s.limit
	if slower && s.heard < s.Hearing {
		return
	}
	s.heard = 0
	s.average = max(s.average, mean)
	s.limit = 2 * mean
	if slower {
		s.limit = min(s.limit, credible)
	}
	s.audit = 0
	if excess := float64(s.average) / float64(s.limit); excess > 1 {
		s.audit = excess * excess * excess
	}
}

// cappedMean lets no sample more than double the mean. Backups forgive a rare long delay, which must
// not excuse hundreds of unwatched ones. The median would ignore honest cold calls.
func cappedMean(times []time.Duration) time.Duration {
	slices.Sort(times)
	var sum time.Duration
	for _, d := range times {
		sum += min(d, series*times[series/2])
	}
	return max(1, sum/series)
}
