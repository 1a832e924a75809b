package pbft

import (
	"fmt"
	"testing"
	"time"

	"bfsd/replica/auth/authtest"
	"bfsd/replica/wire"
)

// Clients do not reach the primary, which fetches each of their requests from the backups, with a question for each. A small disk has a short
// window, but the backups answer all the questions.
func TestAPrimaryFetchesManySmallRequestsAtOnce(t *testing.T) {
	const requests = 64
	c := newCluster(t, 1, func(cfg *Config) { cfg.Slots = requests }, alice)
	for i := range wire.Slot(requests) {
		c.request(c.keys.Request(alice, i, 1, 0, 0, fmt.Appendf(nil, "operation %d", i)), 1, 2, 3)
	}
	took := c.until(2000*millisecond, func() bool { return len(c.nodes[0].state.ops) == requests })
	if took > 40*millisecond || c.nodes[0].core.view != 0 {
		t.Errorf("the primary executed %d of %d requests after %d ms, in view %d", len(c.nodes[0].state.ops), requests, took/millisecond, c.nodes[0].core.view)
	}
}

// A faulty replica asks for contents that nobody has, as often as it gets answers. Looking for them takes little of another one's time.
func TestQuestionsTakeLittleTime(t *testing.T) {
	c := newCluster(t, 1, func(cfg *Config) { cfg.CheckpointInterval, cfg.BatchRequests, cfg.Slots = 128, 1, 8 }, alice)
	for i := range uint64(120) {
		c.request(c.keys.Request(alice, 0, i+1, 0, 0, []byte("operation")), 0, 1, 2, 3)
		c.pass(5 * millisecond)
	}
	core := c.nodes[0].core
	c.pass(core.cfg.StatusInterval)
	m := &wire.FetchRequest{Replica: 3, Digests: make([]wire.Digest, wire.MaxDigests)}
	for i := range m.Digests {
		m.Digests[i][0], m.Digests[i][1] = byte(i), 1
	}
	v, err := c.nodes[0].verifier.Verify(authtest.Replica(3), wire.Encode(m))
	if err != nil {
		t.Fatal(err)
	}
	answers := 0
	for range 1000 {
		var out Effects
		core.Step(c.now, Received{v}, &out)
		answers += len(out)
	}
	if looked := answers * wire.MaxDigests; answers == 0 || looked > 10_000 { // each takes a few microseconds
		t.Errorf("a peer has %d digests looked up in a status interval", looked)
	}
}

// A faulty replica asks for the same large request again and again. The answers leave room on a link of a gigabit.
func TestAnswersToAPeerAreBoundedInBytes(t *testing.T) {
	c := newCluster(t, 1, func(cfg *Config) { cfg.CheckpointInterval, cfg.InlineBytes = 128, 2 }, alice)
	r := c.keys.Request(alice, 0, 1, 0, 0, make([]byte, 1<<20))
	c.request(r, 0, 1, 2, 3)
	c.pass(200 * millisecond)
	v, err := c.nodes[0].verifier.Verify(authtest.Replica(3), wire.Encode(&wire.FetchRequest{Replica: 3, Digests: []wire.Digest{r.Digest()}}))
	if err != nil {
		t.Fatal(err)
	}
	sent := 0
	for range 10_000 {
		var out Effects
		c.nodes[0].core.Step(c.now, Received{v}, &out)
		for _, e := range out {
			if s, ok := e.(Send); ok {
				sent += len(wire.Encode(s.Msg))
			}
		}
	}
	if sent > 40<<20 {
		t.Errorf("a peer gets %d MiB in a status interval of %v", sent>>20, time.Duration(c.nodes[0].core.cfg.StatusInterval))
	}
}
