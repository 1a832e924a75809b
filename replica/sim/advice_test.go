package sim

import (
	"testing"

	"bfsd/internal/test/tier"
)

// BFSD_SIZE is the number of storms, and BFSD_SEED the first seed.
func TestRandomAdviceIsSafe(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	runs := tier.Size(t, tier.Pick(10, tier.Stretch(100, 200)))
	var sum Stats
	for seed, left := tier.Seed(t, 1), runs; left > 0; seed++ {
		o := Options{Seed: seed, F: 1, Scenario: KV()}
		if seed%16 == 0 {
			o.F = 0 // any size; the view changes of large groups take much longer
		}
		p := draw(stream(seed, streamPlan), o)
		if len(p.episodes) > 0 || p.harmless {
			continue
		}
		left--
		p.drawLater(stream(seed, streamLater))
		p.mislead()
		stats, f := run(o, p)
		if sum.Add(stats); f != nil {
			t.Error(f)
		}
	}
	if sum.NewViews < 15*int64(runs) {
		t.Errorf("%d runs have only %d new views: the advice has no effect", runs, sum.NewViews)
	}
	t.Logf("%+v", sum)
}

// Random advice answers a BLAME or REFUSE with another one to all. That must die out in any group.
func TestRandomAdviceIsNoChainReaction(t *testing.T) {
	o := Options{Seed: 19996481, Scenario: KV()}
	w := newWorld(draw(stream(o.Seed, streamPlan), o), o.Scenario)
	defer w.stopCoroutines()
	w.populate(o.Seed)
	const most = 60_000
	if w.runUntil(100*millisecond, func() bool { return w.stats.Messages > most }) {
		t.Errorf("over %d messages after %v; %s", most, duration(w.now), w.plan.String())
	}
}
