package replica

import (
	"slices"
	"testing"
	"time"
)

func TestAScrubThatComesLateSkipsNothing(t *testing.T) {
	const parts = 1 << 20
	var walk scrubWalk
	read, now, size := make([]bool, parts), time.Unix(1e9, 0), uint64(parts*scrubStep)
	for range parts + parts/100 {
		if part := walk.next(now, size) / scrubStep; part < parts {
			read[part] = true
		}
		now, size = now.Add(scrubPace(size)+100*time.Millisecond), size+4096
	}
	if part := slices.Index(read, false); part >= 0 {
		t.Errorf("MiB %d of a growing terabyte was not read", part)
	}
}

func TestAScrubContinuesAfterARestart(t *testing.T) {
	const size = 1000 * scrubStep
	var before, after scrubWalk
	now := time.Unix(1e9, 0)
	for range 100 {
		before.next(now, size)
		now = now.Add(scrubPace(size))
	}
	if got, want := after.next(now, size), before.next(now, size); got != want {
		t.Errorf("it continues at byte %d, want %d", got, want)
	}
}
