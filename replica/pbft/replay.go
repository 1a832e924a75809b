package pbft

import "bfsd/replica/wire"

// After a power cut of all replicas, only their logs may lead to a checkpoint that they have
// announced. A state transfer gives up the log, so a replica first executes all decisions in it.

// replaying reports whether decisions from the log wait only for the service, or for followLog.
func (c *Core) replaying() bool {
	if c.exec.committed >= c.replayTo || c.fetch.wanted {
		return false
	}
	next, _, _ := c.nextBatch()
	return next != nil || c.exec.committed == c.window.high()
}

// followLog moves the window on while the log has decisions beyond it. That needs no certificate:
// the window was at least as far when they were written.
func (c *Core) followLog(out *Effects) {
	for _, sn := range c.ckpt.mine {
		if next := sn.seq == c.cfg.nextCheckpoint(c.window.low); next && sn.sent && c.replayTo > c.window.high() {
			c.advanceWindow(wire.CheckpointRef{Seq: sn.seq, Root: sn.root})
			c.tryExecute(out)
			return
		}
	}
}
