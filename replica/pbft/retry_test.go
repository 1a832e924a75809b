package pbft

import (
	"slices"
	"testing"

	"bfsd/replica/auth/authtest"
	"bfsd/replica/wire"
)

// retry sends all replicas a client's RETRY, and returns those that ask the client for the request.
func (c *cluster) retry(from wire.ClientID, r *wire.Request) (asking []int) {
	c.route = func(e envelope) []int64 {
		if e.is(wire.KindFetchRequest) && e.to.Role == wire.RoleClient {
			asking = append(asking, int(e.from.ID))
			return nil
		}
		return []int64{0}
	}
	m := &wire.Retry{Client: from, Slot: r.Slot, Number: r.Number, Digest: r.Digest()}
	for _, n := range c.nodes {
		c.post(envelope{from: authtest.Client(from), to: authtest.Replica(n.id), frame: wire.Encode(m), msg: m})
	}
	c.pass(200 * millisecond)
	return asking
}

func TestARetryStandsForItsRequest(t *testing.T) {
	c := newCluster(t, 1, func(cfg *Config) { cfg.InlineBytes, cfg.DigestReplyBytes = 2, 1 }, alice, mallory)
	r := c.keys.Request(alice, 0, 1, 0, 9, []byte("operation")) // nobody is its replier
	if asking := c.retry(alice, r); !slices.Equal(asking, c.all()) {
		t.Errorf("replicas %v ask for a request that nobody has, want each once", asking)
	}
	c.request(r, 1, 2)
	if asking := c.retry(alice, r); asking != nil {
		t.Errorf("replicas %v ask the client for a request that f+1 have", asking)
	}
	c.mustAccept(alice, 0, 1, "1:operation")

	c.replies = nil
	if c.retry(mallory, r); c.replies != nil {
		t.Error("another client's RETRY brings replies")
	}
	c.retry(alice, r)
	c.mustAccept(alice, 0, 1, "1:operation")
}

func TestAReplicaThatIsBehindGetsNothingPassedOnUnlessItIsNeeded(t *testing.T) {
	c := newCluster(t, 1, largeRequests, alice)
	c.link(1, func(wire.Principal) bool { return false })
	c.request(c.keys.Request(alice, 0, 1, 0, 0, []byte("operation")), 0, 1, 2)
	carrier := c.nodes[1]
	want := func(when string, set uint64) {
		if got := carrier.core.pulling(); got != set {
			t.Errorf("%s the carrier leaves out %04b, want %04b", when, got, set)
		}
	}
	c.pass(1000 * millisecond)
	want("at first", 0)
	c.pass(1500 * millisecond)
	want("later", 1<<3)
	carrier.step(Tick{Lost: 1 << 2})
	want("without replica 2", 0)
	c.route = nil
	c.pass(2000 * millisecond)
	want("in the end", 0)
}

// Replica 3 still waits for a request when the next one in its slot arrives, ahead of its proposal.
func TestABodyThatComesTooEarlyIsNotFetchedAgain(t *testing.T) {
	c := newCluster(t, 1, largeRequests, alice)
	asked := watchAsking(c, func(e envelope) []int64 {
		if e.to.ID == 3 && e.from.Role == wire.RoleReplica {
			return []int64{50 * millisecond}
		}
		return []int64{0}
	})
	c.request(c.keys.Request(alice, 0, 1, wire.FlagFullReply, 0, []byte("first")), c.all()...)
	c.pass(20 * millisecond)
	c.request(c.keys.Request(alice, 0, 2, 0, 0, []byte("second")), c.all()...)
	if c.pass(300 * millisecond); len(*asked) > 0 {
		t.Errorf("bodies are fetched: %v", *asked)
	}
	c.mustAgree(c.all()...)
}
