package pbft

import (
	"bytes"
	"slices"
	"testing"

	"bfsd/internal/test/kit"
	"bfsd/replica/auth/authtest"
	"bfsd/replica/wire"
)

// burst sends six requests of a faulty client: to the primary with the shortest authenticators that convince it, to the
// others with the longest that decode. If authenticators counted at the backups, the primary's batch would not fit
// there, and they could never complete it.
func burst(t *testing.T, c *cluster, primary int, number uint64) {
	for slot := range wire.Slot(6) {
		r := c.keys.Request(mallory, slot, number, 0, 0, bytes.Repeat([]byte{byte(slot)}, 1150))
		for id := range 4 {
			v, err := wire.DecodeRequest(r.Body())
			kit.Must(t, err)
			if v.Auth = r.Auth[:id+1]; id != primary {
				v.Auth = slices.Concat(r.Auth, make([]wire.MAC, wire.MaxReplicas-4))
			}
			c.post(envelope{from: authtest.Client(mallory), to: authtest.Replica(wire.ReplicaID(id)), frame: wire.Encode(v), msg: v})
		}
	}
}

func TestABatchThatFitsThePrimaryFitsAll(t *testing.T) {
	c := newCluster(t, 1, func(cfg *Config) {
		cfg.BatchWindow, cfg.InlineBytes, cfg.BatchBytes, cfg.BatchRequests, cfg.Slots = 1, 100, 8000, 16, 8
	}, alice, mallory)
	views := 0
	c.trace = func(n *node, e Effect) {
		if tr, ok := e.(Trace); ok && tr.Event == TraceViewChange && n.id == 2 {
			views++
		}
	}
	c.route = func(envelope) []int64 { return []int64{millisecond / 10} }
	for i := range uint64(10) {
		primary := int(c.nodes[2].core.view) % 4
		c.request(c.keys.Request(alice, 0, i+1, 0, 0, []byte("a")), primary) // keeps the primary busy, so that the next ones form one batch
		c.pass(1 * millisecond)
		burst(t, c, primary, i+1)
		c.pass(1 * millisecond)
		began := c.now
		c.request(c.keys.Request(alice, 1, i+1, 0, 0, []byte("b")), primary)
		for {
			c.pass(150 * millisecond)
			if _, ok := c.accepted(alice, 1, i+1); ok {
				break
			}
			c.request(c.keys.Request(alice, 1, i+1, wire.FlagFullReply, 0, []byte("b")), 0, 1, 2, 3)
		}
		t.Logf("a correct client's request took %d ms", (c.now-began)/millisecond)
	}
	if views > 0 {
		t.Errorf("one client has caused %d view changes", views)
	}
}

// A faulty primary proposes by digest a batch of existing requests that exceeds the size limit. The backups must not
// keep fetching them: the answer would be the same.
func TestWhatDoesNotFitIsNotFetchedAgainAndAgain(t *testing.T) {
	c := newCluster(t, 1, func(cfg *Config) { cfg.InlineBytes, cfg.BatchBytes, cfg.BatchRequests, cfg.Slots = 100, 8000, 16, 8 }, alice)
	c.nodes[0].crash()
	var reqs []*wire.Request
	for slot := range wire.Slot(8) {
		r := c.keys.Request(alice, slot, 1, 0, 0, bytes.Repeat([]byte{byte(slot)}, 1150))
		reqs = append(reqs, r)
		c.request(r, 1)
	}
	asked := 0
	c.route = func(e envelope) []int64 {
		if e.msg.Kind() == wire.KindFetchRequest {
			asked++
		}
		if e.is(wire.KindRefuse) { // which would end the view, and the questions with it
			return nil
		}
		return []int64{0}
	}
	pp := wire.NewPrePrepare(0, 1, 0, c.cfg.Propose(c.now), reqs, make([]bool, len(reqs)))
	for id := range wire.ReplicaID(3) {
		c.post(envelope{from: authtest.Replica(0), to: authtest.Replica(id + 1), frame: wire.Encode(pp), msg: pp})
	}
	c.pass(5 * millisecond)
	for _, n := range c.nodes[1:] {
		if s := n.core.window.peek(1); s == nil || !s.proposed || s.accepted {
			t.Errorf("replica %d accepted a batch that is too large, or did not get it", n.id)
		}
	}
	c.pass(395 * millisecond)
	early := asked
	if c.pass(500 * millisecond); early > 30 || asked > early {
		t.Errorf("three backups asked %d times for bodies that do not fit, and %d times later", early, asked-early)
	}
}

// A faulty replica can send a missing body with any authenticator, because the digest does not cover it.
func TestAuthenticatorsTakeNoRoomInABatch(t *testing.T) {
	keys := authtest.New(t, 4, alice)
	var digests []wire.Digest
	var reqs []*wire.Request
	size := 0
	for slot := range wire.Slot(3) {
		r := keys.Request(alice, slot, 1, 0, 0, bytes.Repeat([]byte{1}, 100))
		size += r.BodySize()
		r.Auth = make([]wire.MAC, wire.MaxReplicas)
		reqs, digests = append(reqs, r), append(digests, r.Digest())
	}
	b := newBatch(wire.Digest{1}, nil, &wire.Batch{Requests: digests}, size)
	for i, r := range reqs {
		if b.put(i, r, false); b.requests[i] == nil {
			t.Errorf("request %d does not fit", i)
		}
	}
}
