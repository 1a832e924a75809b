package simnet

import (
	"slices"
	"time"
)

// limit is how much a line carries, or a machine can send or receive in all. Bytes reserve it when
// they are written, for the time at which they will reach it. It stays free for others until then.
type limit struct {
	Rate float64  // bytes per second; 0: no limit
	busy []period // the reservations, in order, with gaps between them
}

type period struct{ from, to time.Time }

// pass returns when some bytes have passed that come at a moment, and reserves the first free time
// from then on.
func (l *limit) pass(from time.Time, size int) time.Time {
	if l.Rate == 0 {
		return from
	}
	l.busy = l.busy[l.firstEndingFrom(time.Now()):]
	needed := time.Duration(float64(size) / l.Rate * float64(time.Second))
	joined := period{from, from.Add(needed)}
	first := l.firstEndingFrom(from)
	last := first
	for ; last < len(l.busy) && !l.busy[last].from.After(joined.to); last++ {
		other := l.busy[last]
		if other.from.Before(from) {
			joined.from, other.from = other.from, from
		}
		joined.to = joined.to.Add(other.to.Sub(other.from))
	}
	l.busy = slices.Replace(l.busy, first, last, joined)
	return joined.to
}

// firstEndingFrom returns the index of the first reservation that ends at a moment or later.
func (l *limit) firstEndingFrom(moment time.Time) int {
	i, _ := slices.BinarySearchFunc(l.busy, moment, func(p period, t time.Time) int { return p.to.Compare(t) })
	return i
}
