package pbft

import (
	"slices"
	"testing"

	"bfsd/internal/test/tier"
	"bfsd/replica/auth/authtest"
	"bfsd/replica/wire"
)

// The faulty primary spends votes, and the faulty replicas give theirs to replica 1 alone. So the others wait for COMMITs instead of PREPAREs.
// Those of the faulty replicas come late, or only to the backups whose votes are spent.
func TestAPrimaryThatSpendsVotesAndCommitsLate(t *testing.T) {
	tier.Slow(t)
	for name, k := range map[string]struct {
		f      int
		early  bool
		favour bool
	}{
		"f=1, early":                        {1, true, false},
		"f=2":                               {2, false, false},
		"f=2, early":                        {2, true, false},
		"f=1, early, in time to the misled": {1, true, true},
		"f=2, in time to the misled":        {2, false, true},
		"f=2, early, in time to the misled": {2, true, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, k.f, func(cfg *Config) { cfg.CheckpointInterval, cfg.EarlyPropose = 64, k.early }, alice)
			faulty, misled := []wire.ReplicaID{0, 6}[:k.f], []wire.ReplicaID{3, 4}[:k.f]
			is := func(p wire.Principal, list []wire.ReplicaID) bool {
				return p.Role == wire.RoleReplica && slices.Contains(list, wire.ReplicaID(p.ID))
			}
			c.misleads(0, misled, 300*millisecond, func(e envelope) bool {
				kind := e.msg.Kind()
				return is(e.from, faulty) && !is(e.to, faulty) && (kind == wire.KindReply || kind == wire.KindCommit && (!k.favour || !is(e.to, misled)))
			})
			usual := c.route
			c.route = func(e envelope) []int64 {
				if is(e.from, faulty) && !is(e.to, faulty) && c.nodes[1].core.view == 0 {
					if kind := e.msg.Kind(); kind == wire.KindBlame || kind == wire.KindPrepare && e.to != authtest.Replica(1) {
						return nil
					}
				}
				return usual(e)
			}
			mustBecomeFast(t, c, 100)
		})
	}
}
