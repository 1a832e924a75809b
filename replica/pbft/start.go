package pbft

import "bfsd/replica/wire"

// An epoch after the first starts like a new cluster, but users are waiting, and some replicas lack
// its first state.

// greet sends a new replica what it would otherwise get with the next retransmission: the STATUS for
// which its reads wait (caughtup.go), and the question that it missed while in the epoch before.
func (c *Core) greet(m *wire.QueryStable, out *Effects) {
	if c.cfg.Start.Seq == 0 || !m.New {
		return
	}
	c.send(m.Replica, c.ownStatus(), out)
	q := &c.rejoin.query
	if c.rejoin.inDoubt() && q.answers[m.Replica] == nil && q.greeted&(1<<m.Replica) == 0 {
		q.greeted |= 1 << m.Replica
		c.send(m.Replica, c.queryStable(), out)
	}
}
