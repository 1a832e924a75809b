package sim

import (
	"slices"

	"bfsd/replica/wire"
)

// The lies of a traitor with the habit falseLeases. Most make it count for objects that it does not
// watch; the rest try to empty the caches.

// breaksLeases reports whether a traitor shows a change that it promised to hold back.
func (n *node) breaksLeases() bool {
	return n.traitor != nil && n.traitor.has[falseLeases] && n.traitor.rng.IntN(2) == 0
}

func (t *traitor) twistLease(m *wire.Lease) *wire.Lease {
	t.n.w.stats.cached[falseLease]++
	lie := *m
	switch t.rng.IntN(12) {
	case 0:
		lie.Table = t.rng.Uint64N(3)
	case 1:
		lie.Recalls += 1 << t.rng.IntN(60)
	case 2:
		lie.Objects = t.n.w.check.changes.objects
		lie.Recalls += uint64(len(lie.Objects))
	case 3:
		lie.Number += 1 + t.rng.Uint64N(3)
	default:
		lie.Recalls, lie.Objects = 0, nil
	}
	return &lie
}

// twistWatching changes the parts of a reply that concern a cache.
func (t *traitor) twistWatching(m *wire.Reply) *wire.Reply {
	lie := *m
	lie.Watching = wire.Watching{Watched: true}
	switch t.rng.IntN(8) {
	case 0:
		lie.Watched = false
	case 1:
		lie.Table, lie.Recalls = t.n.incarnation, 1<<t.rng.IntN(60)
	case 2, 3, 4:
		lie.Recall = uint64(t.rng.IntN(3))
		if len(m.Effects) > 0 {
			lie.Effects = append(slices.Clone(m.Effects), 0, 0, 0, 0, 0, 0, 0, 0)
		}
	default:
		lie.Recall = 0
	}
	return &lie
}
