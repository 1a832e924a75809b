package pbft

import (
	"testing"

	"bfsd/replica/wire"
)

// The driver may drop a SendLogged while others wait for the disk, and the core
// reminds a peer of each vote only once in a view.
func TestRemindersOutliveABusyDriver(t *testing.T) {
	const batches = 20
	c := newCluster(t, 1, func(cfg *Config) { pagesAreLarge(cfg); cfg.CheckpointInterval = 64 }, alice)
	c.lazy = true
	c.pass(5 * millisecond)
	for number := range uint64(batches) {
		c.request(c.pagedRequest(alice, 0, number+1, 0, 1, large("write", 64<<10)), 0, 1, 2, 3)
		c.pass(20 * millisecond)
	}
	holder := c.nodes[1].core
	holder.vc.received[2] = &wire.ViewChange{View: 1, Replica: 2}
	asked, sent := 0, 0
	for range batches { // one STATUS each, after the driver has finished its reads
		var out Effects
		holder.remind(2, &out)
		droppable := countFunc(out, func(e Effect) bool {
			logged, ok := e.(SendLogged)
			return ok && !logged.Once
		})
		asked += len(out)
		sent += len(out) - droppable
	}
	if asked != batches || sent < asked {
		t.Errorf("the driver has sent %d of %d reminders, and the core repeats none", sent, asked)
	}
}
