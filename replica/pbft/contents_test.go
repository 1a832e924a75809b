package pbft

import (
	"fmt"
	"testing"

	"bfsd/internal/test/tier"
	"bfsd/replica/auth/authtest"
	"bfsd/replica/wire"
)

// asking is a FETCH-REQUEST: its sender, receiver and time.
type asking struct {
	from, to wire.ReplicaID
	at       int64
}

func watchAsking(c *cluster, route func(e envelope) []int64) *[]asking {
	var asked []asking
	c.route = func(e envelope) []int64 {
		if m, ok := e.msg.(*wire.FetchRequest); ok {
			asked = append(asked, asking{m.Replica, wire.ReplicaID(e.to.ID), c.now})
		}
		return route(e)
	}
	return &asked
}

func largeRequests(cfg *Config) { cfg.InlineBytes = 2 }

// A replica fetches a missing body from one peer after the other, with growing delays: an answer may be on its way, and a busy link makes
// it slower.
func TestFetchesBackOff(t *testing.T) {
	c := newCluster(t, 1, largeRequests, alice)
	asked := watchAsking(c, func(e envelope) []int64 {
		if e.msg.Kind() == wire.KindRequestBody {
			return nil
		}
		return []int64{0}
	})
	began := c.now
	c.request(c.keys.Request(alice, 0, 1, 0, 0, []byte("operation")), 0, 1, 2)
	c.pass(400 * millisecond)
	seen := map[wire.ReplicaID]int{}
	for _, a := range *asked {
		if a.at-began < c.nodes[0].core.cfg.FetchDelay {
			t.Errorf("replica %d asks after %d ms: the body could still arrive unasked", a.from, (a.at-began)/millisecond)
		}
		seen[a.from]++
	}
	others := map[wire.ReplicaID]bool{}
	for _, a := range *asked {
		if a.from == 3 {
			others[a.to] = true
		}
	}
	if len(others) != 3 {
		t.Errorf("replica 3 asks only %v: a mute one could starve it", others)
	}
	if seen[3] < 3 || seen[3] > 5 {
		t.Errorf("replica 3 asks %d times in 400 ms, want 3 to 5: %v", seen[3], *asked)
	}
	c.route = nil
	c.pass(400 * millisecond)
	c.mustAccept(alice, 0, 1, "1:operation")
}

// Requests reach the last replica 50 ms after the others. It waits for them if fetching them takes as long, and fetches them over a fast
// link.
func TestSlowLinksAreNoReasonToFetch(t *testing.T) {
	for _, slow := range []bool{true, false} {
		c := newCluster(t, 1, largeRequests, alice)
		asked := watchAsking(c, func(e envelope) []int64 {
			if e.from == authtest.Client(alice) && e.to.ID == 3 || slow && e.msg.Kind() == wire.KindRequestBody {
				return []int64{50 * millisecond}
			}
			return []int64{0}
		})
		const requests = 20
		for i := range uint64(requests) {
			if i == requests-4 {
				*asked = nil
			}
			c.request(c.keys.Request(alice, 0, i+1, 0, 0, fmt.Appendf(nil, "operation %d", i+1)), c.all()...)
			c.pass(100 * millisecond)
			c.mustAccept(alice, 0, i+1, fmt.Sprintf("%d:operation %d", i+1, i+1))
		}
		if slow && len(*asked) > 0 || !slow && len(*asked) < 4 {
			t.Errorf("slow links %v: the last requests are fetched %d times", slow, len(*asked))
		}
	}
}

// When an answer has no room for all contents, the replica asks for the rest at once.
func TestTheRestIsFetchedAtOnce(t *testing.T) {
	tier.Slow(t)
	c := newCluster(t, 1, func(cfg *Config) { cfg.InlineBytes, cfg.BatchWindow, cfg.CheckpointInterval = 2, 8, 8 }, alice, bob)
	asked := watchAsking(c, func(envelope) []int64 { return []int64{0} })
	op := make([]byte, 1<<20)
	const requests = 8 // an answer holds four, five at most
	for i := range wire.Slot(requests / 2) {
		c.request(c.keys.Request(alice, i, 1, 0, 0, op), 0, 1, 2)
		c.request(c.keys.Request(bob, i, 1, 0, 0, op), 0, 1, 2)
	}
	c.pass(15 * millisecond)
	if got := c.nodes[3].core.Info().Executed; got != 0 {
		t.Fatalf("replica 3 has executed %d batches without their requests", got)
	}
	c.pass(10 * millisecond)
	if got, want := c.nodes[3].core.Info().Executed, c.nodes[0].core.Info().Executed; got != want {
		t.Errorf("replica 3 has executed %d of %d batches", got, want)
	}
	if len(*asked) < 2 {
		t.Errorf("one answer brought more than it can hold: %v", *asked)
	}
}

// The bodies would take the link from the state, without which they cannot execute.
func TestAStateTransferWaitsOnlyBehindBodiesThatNeedAVote(t *testing.T) {
	c := newCluster(t, 1, largeRequests, alice)
	asked := watchAsking(c, func(envelope) []int64 { return []int64{0} })
	core := c.nodes[3].core
	core.fetch.active = true
	c.request(c.keys.Request(alice, 0, 1, 0, 0, []byte("operation")), 0, 1, 2)
	if c.pass(400 * millisecond); len(*asked) > 0 {
		t.Errorf("it fetches a batch that has committed without it: %v", *asked)
	}
	c.request(c.keys.Request(alice, 0, 2, 0, 0, []byte("operation")), 2)
	c.pass(millisecond)
	c.nodes[2].crash()
	c.request(c.keys.Request(alice, 0, 2, 0, 0, []byte("operation")), 0, 1)
	if c.pass(400 * millisecond); c.nodes[0].core.Info().Committed != 2 {
		t.Error("the others lack its vote")
	}
	core.fetch.active = false
	if c.pass(400 * millisecond); core.Info().Committed != 2 {
		t.Error("it does not catch up after the transfer")
	}
}
