package pbft

import (
	"testing"

	"bfsd/internal/test/tier"
	"bfsd/replica/wire"
)

// A faulty client keeps the bodies of its large requests from one backup, and the faulty backup acknowledges them, but votes for something
// else. So each batch needs the backup that has to fetch the body, which takes 16 ms: as long as 200 kB at 100 Mbit/s. The faulty backup also
// blames the primary. That is correct, and must stay.
func TestAPrimaryThatWaitsForABodyStays(t *testing.T) {
	tier.Slow(t)
	c := newCluster(t, 1, func(cfg *Config) { cfg.CheckpointInterval, cfg.InlineBytes = 64, 1024 }, alice, mallory)
	c.bench = true
	c.route = func(e envelope) []int64 { return []int64{100*microsecond + int64(len(e.frame))*400} }
	c.nodes[3].byzantine = true
	c.tamper = func(n *node, _ wire.Principal, m wire.Message) []wire.Message {
		switch m := m.(type) {
		case *wire.Prepare:
			other := &wire.Prepare{View: m.View, Seq: m.Seq, Digest: wire.Digest{1}, Replica: n.id}
			return []wire.Message{other, &wire.Blame{View: m.View, Replica: n.id}}
		case *wire.Commit, *wire.Reply:
			return nil
		}
		return []wire.Message{m}
	}
	for number := uint64(1); number <= 100; number++ {
		c.request(c.keys.Request(mallory, 0, number, 0, 0, make([]byte, 40_000)), 0, 1, 3)
		left := func() bool { return c.nodes[1].core.view > 0 }
		c.runUntil(func() bool { return left() || c.nodes[0].core.clients.get(mallory, 0).proposed == number })
		c.request(c.keys.Request(alice, 0, number, 0, 0, []byte("small")), c.all()...)
		c.runUntil(func() bool {
			_, ok := c.accepted(alice, 0, number)
			return ok || left()
		})
		if c.replies = nil; left() {
			t.Fatalf("the group has left a correct primary after %d calls", number)
		}
	}
}
