package pbft

// A proposal may leave before its primary has recorded it (Config.EarlyPropose), so that its disk and the backups' write at the same time. Then
// it is not the primary's vote: a PREPARE follows, like those of the backups.
//
// A primary that stops before the record is durable does not remember its proposal, and could propose another batch for the same number. So
// a restarted primary proposes nothing more in its view and leaves it; the others follow at once (pacemaker/stray.go).

func (c *Core) sendPrepare(s *slot, out *Effects) {
	m := c.ownPrepare(s)
	m.Commits = c.takeHeld()
	out.add(Broadcast{Msg: m})
}

// proposalVotes reports whether a PRE-PREPARE is its primary's vote; an early one is not. A NEW-VIEW always is.
func (c *Core) proposalVotes() bool { return !c.cfg.EarlyPropose }

// mayHaveProposed reports whether this replica, as the primary of its view, may have made a proposal that its log
// lacks.
func (c *Core) mayHaveProposed() bool {
	return c.cfg.EarlyPropose && c.restarted && c.isPrimary() && !c.rejoin.inDoubt()
}
