package observe

import (
	"testing"
	"time"
)

// One frame after the other takes 15 s, so the 20 s of the rate have one or two ends of frames.
func TestTheReceivedRateCountsBytesAsTheyArrive(t *testing.T) {
	const step, size = 1000, 60 * 1000 // bytes for each sample, and for each frame
	const want = uint64(step * time.Second / sampleEvery)
	o, now := New(Config{}), time.Unix(0, 0)
	p := &o.progress
	for i := range 2 * samplesKept {
		earlier := i * step % size
		o.Arriving(earlier, step, size)
		if earlier+step == size {
			p.traffic.received += size
		}
		now = now.Add(sampleEvery)
		p.add(sample{at: now, ahead: 1, traffic: p.traffic})
		if got := p.pace(now).Received; i > samplesKept+paceSamples && got != want {
			t.Fatalf("after %d samples the rate is %d, want %d", i, got, want)
		}
	}
}
