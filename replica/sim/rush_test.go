package sim

import (
	"fmt"
	"testing"

	"bfsd/internal/test/tier"
)

func TestNoDefenceFiresInARush(t *testing.T) {
	tier.Slow(t)
	seeds := []uint64{
		12561,    // quick reads beside a long queue of changes
		42000062, // one quick batch between slow ones
	}
	for i := range uint64(tier.Size(t, tier.Pick(2, tier.Daily(6, 20)))) {
		seeds = append(seeds, (i+1)*rushEvery)
	}
	for _, seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			_, f := Run(Options{Seed: seed, Scenario: KV()})
			if f != nil {
				t.Error(f)
			}
		})
	}
}
