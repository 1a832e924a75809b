package pbft

import "bfsd/replica/wire"

// An epoch ends at the first multiple of K whose state has the order for a later one (epoch/README.md,
// "The stop"). Only the service knows that, and it runs behind the core while a Step collects
// effects. So the core asks when a Step begins, and waits at each multiple of K until it has asked.

// stopState describes the state after exec.last, which may be tentative.
type stopState struct {
	end     wire.Seq // the epoch's last batch; 0: the state has no order, or that is unknown
	unknown bool
}

// Ending reports whether the state may have the order that ends the epoch.
func (c *Core) Ending() bool { return c.stop.end != 0 || c.stop.unknown }

// Ended reports whether the service has the epoch's last state, and that is the stable checkpoint.
func (c *Core) Ended() bool { return c.committedEnd() && c.ckpt.stable.Seq == c.stop.end }

// committedEnd reports whether the epoch's last batch has committed here. This replica then needs no
// other view. If f+1 correct ones do, it joins them; otherwise f+1 CHECKPOINTs lead them to the end.
func (c *Core) committedEnd() bool {
	return c.stop.end != 0 && c.exec.committed == c.stop.end && !c.fetch.wanted
}

// stopped reports whether the state may be the epoch's last.
func (c *Core) stopped() bool {
	return c.Ending() && c.exec.last%wire.Seq(c.cfg.CheckpointInterval) == 0
}

// forgetEnd is called when the state may have gained or lost the order.
func (c *Core) forgetEnd() { c.stop = stopState{unknown: c.cfg.Ending != nil} }

// learnEnd asks the service if that is needed, and reports whether tryExecute has work because of the
// answer. The driver must have applied all effects.
func (c *Core) learnEnd() bool {
	if !c.stop.unknown || c.fetch.wanted {
		return false
	}
	waited := c.stopped()
	if c.stop.unknown = false; c.cfg.Ending() {
		c.stop.end = c.cfg.nextCheckpoint(max(c.exec.last, 1) - 1)
	}
	return waited || c.stop.end != 0
}

// repeatLastCheckpoint announces the committed end, however this replica got there. A peer that has
// missed a CHECKPOINT cannot wait for the next one.
func (c *Core) repeatLastCheckpoint(out *Effects) {
	last := c.ckpt.stable
	if n := len(c.ckpt.mine); n > 0 && c.ckpt.mine[n-1].sent {
		last = wire.CheckpointRef{Seq: c.ckpt.mine[n-1].seq, Root: c.ckpt.mine[n-1].root}
	}
	if last.Seq == c.stop.end {
		c.repeatCheckpoint(last, out)
	}
}
