package sim

import (
	"testing"

	"bfsd/internal/test/tier"
)

func TestAClientThatReturnsToAnEarlierStateReadsCurrentValues(t *testing.T) {
	tier.Slow(t)
	var reverts int64
	for seed := range uint64(20) {
		p := calmPlan(1)
		p.calmDown()
		p.caching, p.episodes = true, []episode{glancing, glancing, glancing}
		stats, failure := run(Options{Seed: seed, Scenario: KV()}, p)
		if failure != nil {
			t.Fatalf("seed %d: %v", seed, failure)
		}
		reverts += stats.cached[revertedClient]
	}
	if reverts < 10 {
		t.Errorf("clients have gone back only %d times", reverts)
	}
}

// The operator of this seed schedules a read that falls between a snapshot and the return to it.
func TestASavedClientAnswersNoRead(t *testing.T) {
	_, f := Run(Options{Seed: 17001, Scenario: KV()})
	if f != nil {
		t.Error(f)
	}
}

// A primary records a NEW-VIEW without a batch that it has prepared, and crashes before it sends
// that message. Its next VIEW-CHANGE may leave the batch out.
func TestANewViewThatNeverLeftRefutesACertificate(t *testing.T) {
	if _, f := Run(Options{Seed: 1331591, Scenario: KV()}); f != nil {
		t.Error(f)
	}
}
