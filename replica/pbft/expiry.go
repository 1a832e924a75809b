package pbft

import (
	"slices"

	"bfsd/replica/pbft/internal/pacemaker"
	"bfsd/replica/wire"
)

// At most f replicas are faulty at a time, but over the months each may have been. A lie that stayed in a table would add up
// with later ones to f+1, or hide what its sender says once it has recovered. So everything that peers and clients have said
// expires unless they repeat it. That is safe, because a restart forgets it, too; and whoever still needs to be heard is
// asked again by STATUS, or retransmits. "What a replica remembers of others" in PROTOCOL.md lists the exceptions.
const (
	// claimSweeps is how many sweeps a claim outlasts. That must be longer than any pause between retransmissions.
	claimSweeps = 3
	// sweepTimeouts is the time between two sweeps, in view-change timeouts.
	sweepTimeouts = 8
)

// sweepInterval is the time between two sweeps.
func (c *Config) sweepInterval() int64 {
	return sweepTimeouts * max(c.ViewChangeTimeout, 4*c.StatusInterval)
}

// ClaimLifetime is the longest time for which a running replica remembers a message that is not repeated.
func (c *Config) ClaimLifetime() int64 { return (claimSweeps + 1) * c.sweepInterval() }

// tickExpiry sweeps the tables when that is due.
func (c *Core) tickExpiry(out *Effects) {
	if c.now-c.swept < c.cfg.sweepInterval() {
		return
	}
	c.swept = c.now
	before := c.expiredBefore()
	for id := range wire.ReplicaID(c.n) {
		if id != c.me {
			c.expirePeer(id, before)
		}
	}
	c.pace.Expire(pacemaker.At(before))
	c.expireClients(before, out)
}

// expiredBefore is the moment before which the last sweep has left no claim.
func (c *Core) expiredBefore() int64 { return c.swept - claimSweeps*c.cfg.sweepInterval() }

func (c *Core) expirePeer(id wire.ReplicaID, before int64) {
	for s := range c.window.above(0) {
		if !c.votedByPlan(s, id) {
			s.prepares[id].expire(before)
		}
		s.commits[id].expire(before)
		s.decideds[id].expire(before)
	}
	if c.vc.heard[id] < before {
		c.vc.received[id] = nil
	}
	if c.status.heard[id].at < before {
		c.status.heard[id] = peerStatus{}
	}
	c.ckpt.received[id] = slices.DeleteFunc(c.ckpt.received[id], func(m announced) bool { return m.at < before })
	c.backlogs[id].expire(before)
	c.clients.strangers[id] = nil
}

// votedByPlan reports whether a replica's vote is the NEW-VIEW of the current view, which nobody sends again to a replica that has it.
func (c *Core) votedByPlan(s *slot, id wire.ReplicaID) bool {
	return s.planned && id == c.primary(c.view) && s.prepares[id].view == c.view
}

func (v *vote) expire(before int64) {
	if v.at < before {
		*v = vote{}
	}
}

func (c *Core) expireClients(before int64, out *Effects) {
	c.bodies.expire(before)
	for _, cs := range c.clients.all {
		if cs.pending != nil && cs.came < before {
			c.dropPending(cs, out)
		}
		for id, at := range cs.heard {
			if at < before {
				cs.vouches[id] = vouch{}
			}
		}
	}
}
