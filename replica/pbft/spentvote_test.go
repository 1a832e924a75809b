package pbft

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"bfsd/internal/test/tier"
	"bfsd/replica/auth/authtest"
	"bfsd/replica/wire"
)

// misleads makes a faulty primary send some backups another proposal than the rest. So their votes are spent, and the rest needs that of each
// faulty replica. late reports which messages of these are delayed.
func (c *cluster) misleads(primary wire.ReplicaID, victims []wire.ReplicaID, delay int64, late func(e envelope) bool) {
	c.bench = true
	c.route = func(e envelope) []int64 {
		m, ok := e.msg.(*wire.PrePrepare)
		switch {
		case ok && m.Replica == primary && len(m.Requests()) > 0 && slices.Contains(victims, wire.ReplicaID(e.to.ID)):
			other := wire.NewPrePrepare(m.View, m.Seq, primary, m.Choice, nil, nil)
			c.post(envelope{from: e.from, to: e.to, frame: wire.Encode(other), msg: other})
			return nil
		case late(e):
			return []int64{delay}
		}
		return []int64{100 * microsecond}
	}
}

// A faulty primary has spent the votes of f correct backups, and so decides when each batch prepares. It must not make calls slow for ever.
func TestAPrimaryThatSpendsVotes(t *testing.T) {
	tier.Slow(t)
	for name, k := range map[string]struct {
		f     int
		early bool
		late  func(e envelope) bool
	}{
		"and proposes late to another backup": {1, false, func(e envelope) bool {
			return e.from == authtest.Replica(0) && (e.msg.Kind() != wire.KindPrePrepare || e.to == authtest.Replica(2))
		}},
		"and votes late": {1, true, func(e envelope) bool {
			return e.from == authtest.Replica(0) && e.msg.Kind() != wire.KindPrePrepare
		}},
		"and has an accomplice that votes late": {2, false, func(e envelope) bool {
			return e.from == authtest.Replica(6) || e.from == authtest.Replica(0) && e.msg.Kind() != wire.KindPrePrepare
		}},
	} {
		for _, delay := range []int64{5, 300} {
			t.Run(fmt.Sprintf("%s by %d ms", name, delay), func(t *testing.T) {
				t.Parallel()
				c := newCluster(t, k.f, func(cfg *Config) { cfg.CheckpointInterval, cfg.EarlyPropose = 64, k.early }, alice)
				victims := []wire.ReplicaID{3, 4}[:k.f]
				c.misleads(0, victims, delay*millisecond, k.late)
				mustBecomeFast(t, c, 400)
			})
		}
	}
}

// A faulty client's large request precedes each call. Backups may have to fetch such a request, so its batch may take longer.
func TestAPrimaryThatSpendsAVoteForLargeRequests(t *testing.T) {
	tier.Slow(t)
	c := newCluster(t, 1, func(cfg *Config) { cfg.CheckpointInterval, cfg.InlineBytes, cfg.EarlyPropose = 64, 1024, true }, alice, mallory)
	c.misleads(0, []wire.ReplicaID{3}, 100*millisecond, func(e envelope) bool {
		return e.from == authtest.Replica(0) && e.msg.Kind() != wire.KindPrePrepare
	})
	u := &caller{c: c, rng: rand.New(rand.NewPCG(3, 4))}
	for number := range uint64(300) {
		c.request(c.keys.Request(mallory, 0, number+1, 0, 0, large("large", 2000)), c.all()...)
		u.call()
	}
	if took := u.calls(100) / 100; took > 1400*microsecond {
		t.Errorf("a call still takes %d µs; view %d", took/microsecond, c.nodes[3].core.view)
	}
}

// Its view begins late at the backup whose vote it spends. So the others' COMMITs arrive there before the view begins.
func TestAPrimaryThatSpendsAVoteInALateView(t *testing.T) {
	c := newCluster(t, 1, func(cfg *Config) { cfg.CheckpointInterval = 64 }, alice)
	c.misleads(1, []wire.ReplicaID{3}, 100*millisecond, func(e envelope) bool {
		return e.from == authtest.Replica(1) && e.msg.Kind() == wire.KindReply
	})
	usual, begins := c.route, int64(0)
	c.route = func(e envelope) []int64 {
		switch m := e.msg.(type) {
		case *wire.NewView:
			if begins = c.now + 20*millisecond; e.to == authtest.Replica(3) {
				return []int64{20 * millisecond}
			}
		case *wire.PrePrepare:
			if e.to == authtest.Replica(3) && m.Replica == 1 && len(m.Requests()) == 0 {
				return []int64{max(100*microsecond, begins+millisecond-c.now)}
			}
		case *wire.Commit:
			if m.Replica == 1 {
				return nil
			}
		}
		if e.from == authtest.Replica(0) && c.nodes[2].core.view == 0 {
			return nil // so that view 1 begins
		}
		return usual(e)
	}
	u := &caller{c: c, rng: rand.New(rand.NewPCG(3, 4))}
	if u.call(); c.nodes[2].core.view != 1 {
		t.Fatalf("view %d, want 1", c.nodes[2].core.view)
	}
	if took := u.calls(50); took > 300*millisecond {
		t.Errorf("50 calls took %d ms", took/millisecond)
	}
}
