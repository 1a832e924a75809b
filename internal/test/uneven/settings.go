// Package uneven tests that no result depends on a replica's own cluster.toml or release. Files gives
// each replica other settings, and an Attack has requests ordered on both sides of their limits.
// The worlds run both with this tree, and package e2e beside the programs of earlier releases.
package uneven

import (
	"math/rand/v2"

	"bfsd/replica/config"
)

// Files returns a cluster.toml for each replica. Replicas that differ in some of these settings refuse
// some of each other's proposals, which the manual warns of. Their states must still be equal.
func Files(rng *rand.Rand, base *config.Cluster) (files []*config.Cluster) {
	for range base.N() {
		file := *base
		draw(rng, &file)
		files = append(files, &file)
	}
	return files
}

// draw changes every setting that may differ. A test names the others.
func draw(rng *rand.Rand, c *config.Cluster) {
	t := &c.Tunables
	t.BatchRequests = pick(rng, 1, 2, 5, 64)
	t.BatchBytes = pick(rng, 4<<10, 40<<10, 1<<20)
	t.BatchWindow = pick(rng, 1, 2, 8)
	t.LargeRequestBytes = pick(rng, 2<<10, 16<<10, 64<<10)
	t.ViewChangeTimeoutMS = pick(rng, 400, 700, 1500)
	t.RequestTimeoutMS = pick(rng, 100, 150, 400)
	t.ClockSkewMS = pick(rng, 5_000, 10_000, 60_000)
	t.ClientSlots = pick(rng, 1, 7, 64, 100)

	o := &c.Optimisations
	for _, on := range []*bool{&o.Batching, &o.DigestReplies, &o.Tentative, &o.LargeRequests, &o.Piggyback, &o.Following} {
		*on = rng.IntN(4) > 0
	}

	c.Limits.MaxBytes = pick[uint64](rng, 16<<20, 64<<20, 1<<30)
	c.Limits.MaxInodes = pick[uint64](rng, 16, 20, 1000)
}

func pick[T any](rng *rand.Rand, choices ...T) T { return choices[rng.IntN(len(choices))] }
