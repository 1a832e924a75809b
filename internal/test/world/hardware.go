package world

import (
	"math"
	"math/rand/v2"
	"time"

	"bfsd/internal/test/crashdisk"
	"bfsd/internal/test/simnet"
)

// The ranges from which a world draws its machines.
const (
	fastestRead, slowestRead   = 100 * time.Microsecond, 8 * time.Millisecond
	fastestFlush, slowestFlush = 100 * time.Microsecond, 20 * time.Millisecond
	shortestLine, longestLine  = 50 * time.Microsecond, 5 * time.Millisecond
	leastMemory, mostMemory    = 768 << 10, 2 << 20 // for files: less than the aged ones, more than is read at once

	lineRate               = 100e6     // bytes per second
	narrowest, leastNarrow = 1e6, 12e6 // of one replica's link
)

// Span draws a number whose logarithm is evenly distributed: small ones are as interesting as large
// ones.
func Span[N ~int | ~int64 | ~uint64 | ~float64](rng *rand.Rand, low, high N) N {
	return N(float64(low) * math.Pow(float64(high)/float64(low), rng.Float64()))
}

// addMachine draws lines of unequal length, so that messages arrive in many orders.
func (w *World) addMachine(ip string) *simnet.Machine {
	m := w.Net.Machine(ip)
	draw := func(l *simnet.Line) { l.Delay, l.Rate = Span(w.rng, shortestLine, longestLine), lineRate }
	if !w.Options.Even {
		for _, other := range w.Machines {
			w.Net.Set(m, other, draw)
			w.Net.Set(other, m, draw)
		}
	}
	w.Machines = append(w.Machines, m)
	return m
}

// equip draws a replica's disk and memory.
func (w *World) equip(r *Replica) {
	r.PageMemory = mostMemory
	if w.Options.Even {
		return
	}
	r.PageMemory = Span[uint64](w.rng, leastMemory, mostMemory)
	read, flush := Span(w.rng, fastestRead, slowestRead), Span(w.rng, fastestFlush, slowestFlush)
	r.Disk.Set(func(s *crashdisk.State) { s.Read, s.Flush = read, flush })
	w.Tracef("%s reads in %v, flushes in %v, and has %d KiB for files", r.Name, read, flush, r.PageMemory>>10)
}

func (w *World) narrowOneLink() {
	if w.Options.Even {
		return
	}
	w.Narrow = w.Replicas[w.rng.IntN(len(w.Replicas))]
	w.NarrowRate = Span(w.rng, narrowest, leastNarrow)
	w.Narrow.Machine.Limit(w.NarrowRate, w.NarrowRate)
	w.Tracef("the link of %s carries %.1f MB/s", w.Narrow.Name, w.NarrowRate/1e6)
}
