package server

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"time"

	"pgregory.net/rapid"

	"bfsd/internal/cluster/verdict"
	"bfsd/internal/test/tier"
)

// At no time is a recovery due at two replicas, and each recovers once per period.
func TestRecoverySlotsNeverOverlap(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		n := rapid.SampledFrom([]int{4, 7, 10, 13}).Draw(t, "n")
		period := time.Duration(rapid.IntRange(5*n, 100_000).Draw(t, "period")) * time.Second
		now := time.Unix(rapid.Int64Range(1.6e9, 4e9).Draw(t, "now"), rapid.Int64Range(0, 999_999_999).Draw(t, "ns"))
		var at []time.Time
		for id := range n {
			w := &watchdog{id: id, n: n, period: period}
			next := w.next(now)
			if !next.After(now) || next.Sub(now) > period {
				t.Fatalf("replica %d of %d: after %v comes %v, with a period of %v", id, n, now, next, period)
			}
			if again := w.next(next); again.Sub(next) != period {
				t.Fatalf("replica %d: %v after its slot comes the next", id, again.Sub(next))
			}
			for _, other := range at {
				if d := next.Sub(other).Abs(); d < w.slot() {
					t.Fatalf("replica %d begins %v from another, a slot is %v", id, d, w.slot())
				}
			}
			at = append(at, next)
		}
	})
}

// A recovery never stops the group: it waits for missing replicas, unless enough others remain.
// None begins late in its slot.
func TestRecoveryIsDue(t *testing.T) {
	begin := time.Unix(1_800_000_000, 0)
	for _, tt := range []struct {
		n      int
		into   time.Duration
		linked int
		putOff int
		want   bool
	}{
		{4, -1, 3, 0, false},
		{4, 0, 3, 0, true},
		{4, 0, 2, 0, false},
		{4, 5 * time.Second, 2, 0, false},
		{4, 5 * time.Second, 2, putOffMost - 1, false},
		{4, 4999 * time.Millisecond, 2, putOffMost, false},
		{4, 5 * time.Second, 2, putOffMost, true},
		{4, 5 * time.Second, 0, putOffMost, true},
		{4, 7500 * time.Millisecond, 3, putOffMost, false},
		{4, time.Hour, 3, 0, false},
		{7, 4999 * time.Millisecond, 5, 0, false},
		{7, 5 * time.Second, 5, 0, true},
		{7, 5 * time.Second, 4, 0, false},
	} {
		w := &watchdog{id: 1, n: tt.n, period: time.Duration(tt.n) * 10 * time.Second, putOff: tt.putOff}
		if got := w.due(begin.Add(tt.into), begin, tt.linked); got != tt.want {
			t.Errorf("%v into the slot, with links to %d of %d, put off %d times: %v, want %v", tt.into, tt.linked, tt.n, tt.putOff, got, tt.want)
		}
	}
}

// Beside a replica that is down for good, recoveries are put off for some periods, but not for
// ever.
func TestRecoveryIsPutOffBesideADeadReplica(t *testing.T) {
	tier.Slow(t)
	const period = 64 * time.Millisecond
	began := time.Unix(1_800_000_000, 0)
	now := began
	w := &watchdog{
		id: 1, n: 4, period: period, log: slog.New(slog.DiscardHandler),
		now:    func() time.Time { now = now.Add(period / 64); return now },
		linked: func(context.Context) int { return 2 },
	}
	if err := w.run(t.Context()); !errors.Is(err, errRecover) {
		t.Fatal(err)
	}
	if periods := now.Sub(began).Seconds() / period.Seconds(); periods < putOffMost || periods > putOffMost+2 {
		t.Errorf("the replica recovers after %.1f periods, want %d or a little more", periods, putOffMost)
	}
}

func TestRecoveryReliesOnNoLiar(t *testing.T) {
	v := verdict.Verdict{Replicas: []verdict.Replica{{State: verdict.Good}, {State: verdict.Good}, {State: verdict.Down}, {State: verdict.Suspected}}}
	if n := reliable([]uint32{1, 2, 3}, v); n != 2 {
		t.Errorf("replica 0 relies on %d others, want replica 1, and 2 with its closed status port", n)
	}
}
