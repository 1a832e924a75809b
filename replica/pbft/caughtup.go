package pbft

// A replica that starts from a store does not know how old its state is: a user may have lost a right, or a client its key, while it was
// down. Ordered operations are safe: the state at their place in the order judges them. But reads from the old state could disclose data
// to clients that have lost access. So reads wait until the replica has heard the progress of 2f others and has reached what f+1 of them
// report; that mostly takes one round of STATUS. Faulty replicas can end the wait too early, but could also disclose the state.
//
// Nor does a stored or fetched state say in which view its batches committed, while a final reply claims that it was no later than
// its own (wire.Reply.SupportedBy). So those 2f others must have been in no later view after the state had committed. With this
// replica they are a quorum, which shares a correct replica with the one that committed.
//
// A repeated reply needs only this second condition. Its result was computed at the request's place in the order, so a newer state would
// not change it, and it discloses nothing that the client could not have had then. Reads still wait, so none goes back behind the reply.
// Nor may it wait for the first: a faulty primary can keep a replica behind for ever, and withhold its own replies.

// Readable reports whether the state shows everything that this replica has shown before, and is as new as the others'.
// An epoch's last state may be older than that of the next epoch.
func (c *Core) Readable() bool {
	return c.exec.last >= c.exec.readFloor && !c.rejoin.inDoubt() && c.caughtUp() && !c.stopped()
}

// caughtUp reports whether the state has been as new as the others' since the start.
func (c *Core) caughtUp() bool {
	if !c.exec.caughtUp {
		c.exec.caughtUp = c.baseDated() && !c.fetch.wanted && c.exec.committed >= c.Ahead()
	}
	return c.exec.caughtUp
}

// baseDated reports whether the stored or fetched state has committed in this view or an earlier one.
func (c *Core) baseDated() bool {
	confirms := func(p peerStatus) bool { return p.said && p.reached >= c.exec.base && p.view <= c.view }
	return c.exec.caughtUp || c.peers(confirms) >= 2*c.cfg.F
}
