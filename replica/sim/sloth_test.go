package sim

import (
	"testing"

	"bfsd/internal/test/tier"
)

// Primaries that adapt to the rule against slow ones cost little.
func TestSlowPrimaries(t *testing.T) {
	tier.Long(t)
	for seed := range tier.Stretch[uint64](20, 60) {
		p := draw(stream(seed, streamPlan), Options{F: 1 + int(seed%4)/3})
		p.calmDown()
		p.traitors, p.habits, p.rogues, p.harmless, p.blameless, p.episodes = nil, nil, 0, false, false, []episode{slowness}
		p.core.Clients = p.core.Clients[:p.clients]
		if _, failure := run(Options{Seed: seed, Scenario: KV()}, p); failure != nil {
			t.Error(failure)
		}
	}
}
