package statuspage

import (
	"cmp"

	"bfsd/internal/base/quorum"
)

// addCaches adds to each gateway what the replicas say of its cache.
func addCaches(gateways []Gateway, f int, answers []answer) {
	shares, recalls := map[uint32][]float64{}, map[uint32][]uint64{}
	for i := range answers {
		counted := map[uint32]bool{} // a faulty replica may repeat itself
		for _, c := range answers[i].report.Caches {
			if counted[c.Client] {
				continue
			}
			counted[c.Client] = true
			recalls[c.Client] = append(recalls[c.Client], c.Recalls)
			reads := float64(c.Hits) + float64(c.Misses) // as integers they could overflow
			if reads > 0 {
				shares[c.Client] = append(shares[c.Client], float64(c.Hits)/reads)
			}
		}
	}
	for i := range gateways {
		g := &gateways[i]
		g.Cached, g.Recalls = reached(shares[g.ID], f), reached(recalls[g.ID], f)
	}
}

// reached is quorum.Reached, but nil if too few replicas have told a value.
func reached[T cmp.Ordered](said []T, f int) *T {
	if len(said) <= f {
		return nil
	}
	return new(quorum.Reached(said, f))
}
