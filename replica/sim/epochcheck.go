package sim

import (
	"math/bits"
	"slices"

	"bfsd/replica/epoch"
	"bfsd/replica/internal/invariant"
	"bfsd/replica/pbft"
	"bfsd/replica/wire"
)

// sealing is what the checker knows of a replica's way out of its epoch, over all its restarts.
type sealing struct {
	sealed bool
	leases []granted // the last PROMISE or LEASE to each client, until that lets go
}

type granted struct {
	client       wire.ClientID
	life, number uint64
	until        int64
}

// mayEnd begins the next epoch if the history's last batch ends this one.
func (c *checker) mayEnd(seq wire.Seq) {
	model, ok := c.model.(*ledgerKV)
	if !ok || seq%wire.Seq(c.w.plan.core.CheckpointInterval) != 0 || model.Ending() == nil {
		return
	}
	next := c.w.succeed(model.Ending(), wire.CheckpointRef{Seq: seq, Root: c.states[seq].Root()})
	model.EnterEpoch(next.cluster.Epoch.Number, next.plan.n)
}

// withinEpoch checks a batch that has just executed, even tentatively.
func (c *checker) withinEpoch(n *node, e pbft.Execute) {
	if s, ok := n.service.(*ledgerKV); ok && (e.Seq-1)%wire.Seq(c.w.plan.core.CheckpointInterval) == 0 && s.late >= len(e.Requests) {
		c.w.broken(invariant.WithinEpoch, "r%d executes batch %d on the last state of its epoch", n.id, e.Seq)
	}
}

// knowsEnd checks what a core believes of its state's change, after a Tick that has changed nothing.
func (c *checker) knowsEnd(n *node, before pbft.Info) {
	s, ok := n.service.(*ledgerKV)
	if info := n.driver.Info(); !ok || info != before || info.Fetching || info.Committed < info.Low || n.disk.lost || n.lacksStart() {
		return
	}
	if has := s.Ending() != nil; has != n.driver.Core().Ending() {
		c.w.broken(invariant.WithinEpoch, "the state of r%d has a change: %t, but its core believes otherwise", n.id, has)
	}
}

// seals checks a SEAL at the moment when a replica makes it.
func (c *checker) seals(n *node, m *wire.Seal) {
	v := &c.nodes[n.id]
	if !v.sealed {
		n.mayLosePower()
	}
	if v.sealed = true; !n.trusted {
		return
	}
	at := wire.CheckpointRef{Seq: m.Seq, Root: m.Root}
	if at != c.w.end {
		c.w.broken(invariant.SealedEnd, "r%d seals checkpoint %d, which does not end its epoch", n.id, m.Seq)
	}
	if stored := n.disk.stable; stored == nil || stored.At != at || n.disk.lost {
		c.w.broken(invariant.SealedEnd, "r%d seals checkpoint %d before it has stored it", n.id, m.Seq)
	}
	for _, l := range v.leases {
		if l.until > c.w.now {
			c.w.broken(invariant.SealedSilent, "r%d seals while its lease to client %d is in force", n.id, l.client)
		}
	}
}

// unsealed checks something that only a replica may do that has not sealed.
func (c *checker) unsealed(n *node, what string) {
	if n.trusted && c.nodes[n.id].sealed {
		c.w.broken(invariant.SealedSilent, "r%d %s after it has sealed", n.id, what)
	}
}

func (c *checker) grants(n *node, to wire.ClientID, life, number uint64) {
	c.unsealed(n, "gives a lease")
	v := &c.nodes[n.id]
	v.leases = append(slices.DeleteFunc(v.leases, func(l granted) bool { return l.client == to }), granted{to, life, number, c.w.now + c.w.plan.term})
}

func (c *checker) letsGo(n *node, m *wire.Follow) {
	v := &c.nodes[n.id]
	v.leases = slices.DeleteFunc(v.leases, func(l granted) bool { return l.client == m.Client && l.life == m.Life && l.number <= m.LetGo })
}

// linked checks a link by which a member leaves this epoch, and reports whether it is the true one.
func (c *checker) linked(l *epoch.Link) bool {
	sealers := uint64(0)
	for _, s := range l.Seals {
		sealers |= 1 << s.Replica
	}
	next := c.w.following
	if next == nil || l.Begins() != next.cluster.Epoch || bits.OnesCount64(sealers) <= 2*c.w.plan.f {
		c.w.broken(invariant.Linked, "a member leaves epoch %d by a false link to epoch %d, which %d replicas have sealed",
			c.w.cluster.Epoch.Number, l.Change.Epoch, bits.OnesCount64(sealers))
		return false
	}
	return true
}

// survives checks the first link of an epoch. Newcomers have the state only by luck, and do not count.
func (c *checker) survives() {
	for _, n := range c.w.nodes {
		if s := n.disk.stable; stays(&c.w.change.Change, n.id) && n.correct() && s != nil && s.At == c.w.end && !n.disk.lost {
			return
		}
	}
	c.w.broken(invariant.HandedOver, "a link exists, but no correct replica that stays has stored checkpoint %d", c.w.end.Seq)
}

// verified checks that a frame which a replica accepts was not signed in the epoch before.
func (c *checker) verified(n *node, frame []byte) {
	if p := c.w.previous; p != nil && slices.ContainsFunc(p.forged.signed, func(old []byte) bool { return &old[0] == &frame[0] }) {
		c.w.broken(invariant.Separate, "r%d accepts a %v of the epoch before", n.id, wire.Kind(frame[0]))
	}
}

// counts checks that a client relies on a quorum of its own epoch. from is the set that has sent it
// replies or leases since it entered.
func (c *checker) counts(u *user, what string, from uint64) {
	if c.w.previous != nil && bits.OnesCount64(from) <= 2*c.w.plan.f {
		c.w.broken(invariant.Separate, "client %d relies on %s, but only %d replicas of its epoch have sent any", u.id, what, bits.OnesCount64(from))
	}
}
