package sim

import (
	"testing"

	"bfsd/internal/test/tier"
)

func TestNoDefenceFiresInARush(t *testing.T) {
	for i := range uint64(tier.Size(t, tier.Pick(3, 30))) {
		_, f := Run(Options{Seed: (i + 1) * rushEvery, Scenario: KV()})
		if f != nil {
			t.Error(f)
		}
	}
}
