package pbft

import (
	"slices"

	"bfsd/replica/wire"
)

// Checkpoints come only at multiples of K, which an idle group does not reach. Its primary fills the
// gap with empty batches when a rejoining replica or a recent change needs a checkpoint.

const (
	// checkpointDelay is how long a change waits for a checkpoint in a quiet group. After the loss of a quorum, only a checkpoint can
	// prove a change to a backup.
	checkpointDelay = int64(10e9)
	// quietBurst is how many empty batches lead there at a time. Each burst costs every replica a few
	// syncs, whatever its size, and a service that writes a line now and then would wear the disks.
	quietBurst = 128
)

// proposeEmpty makes the primary of an idle group propose empty batches up to the checkpoint for which a rejoining replica waits, or a
// change.
func (c *Core) proposeEmpty(out *Effects) {
	if !c.isPrimary() || len(c.order.queue) > 0 || c.inFlight() > 0 {
		return
	}
	until := c.awaitedByRejoiners(true)
	burst := c.cfg.BatchWindow
	if c.exec.unsaved != 0 && c.now-c.exec.unsaved >= checkpointDelay {
		until = max(until, c.cfg.nextCheckpoint(c.exec.last))
		burst = max(burst, quietBurst)
	}
	for range burst {
		if c.order.next > until || !c.mayPropose() {
			return
		}
		for i := range c.rejoiners {
			c.rejoiners[i].credit--
		}
		c.proposeBatch(nil, nil, out)
	}
}

// noteUnsaved starts the time until empty batches lead to a checkpoint. Each MiB of a large batch
// postpones them by a second: they would delay the writer, and push what a peer lacks out of the log.
// executed are the batch's requests that ran.
func (c *Core) noteUnsaved(b *batch, executed []*wire.Request) {
	matters := func(r *wire.Request) bool { return c.cfg.Routine == nil || !c.cfg.Routine(r.Op) }
	if !slices.ContainsFunc(executed, matters) {
		return
	}
	if c.exec.unsaved == 0 {
		c.exec.unsaved = c.now
	}
	if b.bytes > c.cfg.InlineBytes {
		c.exec.unsaved = min(c.now, c.exec.unsaved+int64(b.bytes)*1e9>>20)
	}
}
