package pbft

import (
	"slices"
	"testing"

	"bfsd/internal/test/tier"
	"bfsd/replica/wire"
)

// A client has a large result in each of many slots. A replica keeps the latest ones. For the others it sends the digest, and tells a
// client that asks everybody to go on with another number.
func TestOnlyTheLatestLargeResultsAreKept(t *testing.T) {
	tier.Long(t)
	const size = 1 << 20
	c := newCluster(t, 1, func(cfg *Config) { cfg.Slots, cfg.KeptResultBytes, cfg.CheckpointInterval = 48, 1000, 64 }, alice)
	c.bench = true
	op := make([]byte, size) // the result repeats it
	for slot := range wire.Slot(c.cfg.Slots) {
		c.request(c.keys.Request(alice, slot, 1, 0, 0, op), c.all()...)
		c.pass(20 * millisecond)
	}
	held := 0
	for _, cs := range c.nodes[2].core.clients.all {
		held += len(cs.result)
	}
	if held > resultsMax+size || held < resultsMax/2 {
		t.Errorf("the client table has %d MiB", held>>20)
	}
	for slot, kept := range map[wire.Slot]bool{0: false, 47: true} {
		first := c.replies[slices.IndexFunc(c.replies, func(r *wire.Reply) bool { return r.Slot == slot })]
		before := len(c.replies)
		c.request(c.keys.Request(alice, slot, 1, wire.FlagFullReply, 0, op), 2)
		c.deliverAll()
		again := c.replies[before:]
		sendsOn := len(again) == 2 && again[1].Number == 2
		if again[0].Digest != first.Digest || again[0].Full != kept || sendsOn == kept {
			t.Errorf("slot %d: %d replies, the first with the result: %t", slot, len(again), again[0].Full)
		}
	}
}
