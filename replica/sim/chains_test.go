package sim

import (
	"testing"

	"bfsd/internal/test/tier"
)

// Only clients are faulty in these runs, so the checker lets no replica leave its view.
func TestARequestThatFollowsNothingCostsOnlyItsClient(t *testing.T) {
	tier.Slow(t)
	var sum Stats
	for seed, runs := uint64(1), tier.Pick(12, tier.Daily(40, 200)); runs > 0; seed++ {
		o := Options{Seed: seed, Scenario: KV()}
		p := draw(stream(seed, streamPlan), o)
		if !p.harmless || p.slots == 1 {
			continue
		}
		runs--
		p.chaining = true
		stats, f := run(o, p)
		if f != nil {
			t.Error(f)
		}
		sum.Add(stats)
	}
	if sum.followers == 0 || sum.orphans == 0 {
		t.Errorf("%d requests have followed one in flight, and %d one that did not exist", sum.followers, sum.orphans)
	}
}
