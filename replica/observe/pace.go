package observe

import (
	"slices"
	"time"

	"bfsd/replica/wire"
)

// Pace says whether a replica keeps up with its users. Rates are bytes per second, over the last 20
// seconds.
type Pace struct {
	// BehindMs is how long it has known of a batch that it still lacks, up to about a minute.
	BehindMs int64 `json:"behind_ms"`
	// Written is the rate of the operations that it executes; 0 if it has lagged meanwhile.
	Written uint64 `json:"written_rate"`
	// Received is the rate of the messages and state that it gets; 0 unless it has lagged for a
	// minute. Before that, an outage or the sources' throttle may explain a low rate.
	Received uint64 `json:"received_rate"`
}

const (
	lagMax      = 3 * time.Second
	paceSamples = 80
)

// Lags reports whether users would notice the pause if a quorum needed this replica.
func (p Pace) Lags() bool { return p.BehindMs > lagMax.Milliseconds() }

// traffic counts bytes since the start.
type traffic struct{ received, written uint64 }

// Arriving records that some bytes of a large frame have come, after so many earlier ones. It is safe
// on any goroutine. On a narrow link a frame takes many seconds, and each peer sends one. So counting
// only whole messages would misstate the rate by a third.
func (o *Observer) Arriving(earlier, bytes, size int) {
	if earlier+bytes == size { // from now on it counts as a message, or as state
		bytes = -earlier
	}
	o.progress.unfinished.Add(int64(bytes))
}

// pace needs mu, like the two that follow, and at least one sample.
func (p *progress) pace(now time.Time) Pace {
	pace := Pace{BehindMs: p.behindAt(now, p.executed).Milliseconds()}
	recent := p.newest(paceSamples)
	first, last := recent[0], recent[len(recent)-1]
	switch took := last.at.Sub(first.at); {
	case !slices.ContainsFunc(recent, func(s sample) bool { return s.lags }):
		pace.Written = uint64(rate(float64(last.traffic.written-first.traffic.written), took))
	case !slices.ContainsFunc(p.samples, func(s sample) bool { return !s.lags }):
		// The count falls if a whole frame is refused, or has not been handled yet.
		pace.Received = uint64(rate(float64(last.traffic.received-min(first.traffic.received, last.traffic.received)), took))
	}
	return pace
}

func (p *progress) behindAt(now time.Time, executed wire.Seq) time.Duration {
	if i := slices.IndexFunc(p.samples, func(s sample) bool { return s.ahead > executed }); i >= 0 {
		return now.Sub(p.samples[i].at)
	}
	return 0
}

func (p *progress) newest(n int) []sample { return p.samples[max(0, len(p.samples)-n):] }
