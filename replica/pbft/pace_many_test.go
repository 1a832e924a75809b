package pbft

import (
	"testing"

	"bfsd/replica/wire"
)

// Many copies wait at once, and the faulty primary proposes one after the other. docs/security.md
// grants it a timeout, and a sixteenth of one for each call that waits ahead.
func TestEachWaitingCopyGainsThePrimaryASixteenthOfATimeout(t *testing.T) {
	const calls, first = 64, 350 * millisecond
	for step, stays := range map[int64]bool{22 * millisecond: true, 28 * millisecond: false} {
		c := newCluster(t, 1, func(cfg *Config) {
			cfg.CheckpointInterval, cfg.BatchWindow, cfg.InlineBytes, cfg.ViewChangeTimeout = 128, 8, 16<<10, 400*millisecond
			cfg.Slots = calls
			cfg.Work = func([]byte) int { return 32 << 10 }
		}, alice, mallory)
		c.bench = true
		c.lan(nil)
		c.silence(0)
		var copies []*wire.Request
		for s := range wire.Slot(calls) {
			copies = append(copies, c.keys.Request(alice, s, 1, wire.FlagFullReply, 1, []byte("copy")))
			c.request(copies[s], c.all()...)
		}
		began, backup := c.now, c.nodes[1].core
		for next := int64(0); next < calls && backup.view == 0; c.runFor(millisecond) {
			c.says(0, &wire.RequestAck{Replica: 0, Client: mallory}, 1, 2, 3) // a silent primary gets less time
			if c.now >= began+first+next*step {
				c.pushes(0, wire.Seq(next+1), c.cfg.Propose(c.now), copies[next:next+1], 1, 2, 3)
				next++
			}
		}
		if stays != (backup.view == 0) {
			t.Errorf("with a copy every %d ms, the view is %d after %d ms", step/millisecond, backup.view, (c.now-began)/millisecond)
		}
	}
}
