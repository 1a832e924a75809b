package pbft

import (
	"testing"

	"bfsd/internal/test/tier"
	"bfsd/replica/wire"
)

// A faulty client gives one replica three requests of 1 MiB for each of its 64 slots, with MACs that convince nobody else, and is never
// heard from again. The replica must hold only a part of the 400 MB that docs/limits.md promises for everything beside the files, and
// others must not lose theirs.
func TestAClientThatIsGoneLeavesFewBodies(t *testing.T) {
	tier.Slow(t)
	const size = 1 << 20
	c := newCluster(t, 1, func(cfg *Config) { cfg.Slots = 64 }, alice, bob)
	c.lan(nil)
	c.request(c.partial(alice, 1, 2), 2)
	for slot := range wire.Slot(c.cfg.Slots) {
		for _, r := range []struct {
			number uint64
			flags  wire.Flags
			op     string
		}{{1, wire.FlagFullReply, "vouched for"}, {2, 0, "pending"}, {2, 0, "variant"}} {
			m := c.keys.Request(bob, slot, r.number, r.flags, 0, append(make([]byte, size), r.op...))
			for i := range m.Auth {
				if i != 2 {
					m.Auth[i][0]++
				}
			}
			c.request(m, 2)
		}
		c.spend(millisecond)
	}
	held, others := 0, 0
	for _, h := range c.nodes[2].core.bodies.m {
		if held += len(h.req.Op); h.req.Client == alice {
			others++
		}
	}
	if held > 100<<20 || held < 50<<20 || others != 1 {
		t.Errorf("a replica holds %d MiB of a client that is gone, and %d requests of another one", held>>20, others)
	}
}
