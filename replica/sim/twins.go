package sim

import (
	"slices"

	"bfsd/replica/auth"
	"bfsd/replica/transfer"
	"bfsd/replica/wire"
)

// A faulty replica may consist of two correct ones with the same keys, each of which sees a part of the group, another one in each view
// (Bano et al., "Twins: BFT Systems Made Robust", OPODIS '21). Without a line of faulty code it then proposes two batches for a number,
// begins a view twice, and forgets its votes.

// copied is one of the two.
type copied struct {
	t      *traitor
	side   uint64 // a bit
	secret uint64 // of both
	finely bool   // the parts differ between numbers, too
}

// double adds the second copy of a replica.
func (w *world) double(n *node) {
	n.twin = newNode(w, n.id, n.rng.Uint64())
	n.twin.traitor.rng = stream(w.plan.secret, streamNodes/2+uint64(n.id)+streamNodes)
	n.twin.disk = n.disk
	n.twin.disk.log, n.twin.disk.cache = slices.Clone(n.disk.log), new(transfer.Cache)
	secret := w.plan.siege.rng.Uint64()
	for i, one := range []*node{n, n.twin} {
		one.traitor.member = &copied{t: one.traitor, side: 1 << i, secret: secret, finely: secret%2 == 0}
	}
	n.twin.start()
}

// sees reports whether this copy exchanges a message with a peer.
func (c *copied) sees(peer wire.Principal, m wire.Message) bool {
	switch m.(type) {
	case *wire.QueryStable, *wire.ReplyStable, *wire.Fetch, *wire.Data, *wire.MetaData, *wire.Status:
		return true // they help a replica that lags
	}
	b, known := ballotOf(m)
	if !known {
		b.view = c.t.n.driver.Info().View
	}
	part := uint64(b.view)
	if c.finely && m.Kind() != wire.KindCommit {
		part += uint64(b.seq) << 32
	}
	sides := [...]uint64{1, 1, 1, 2, 2, 2, 3, 3}
	return sides[mix(c.secret^part, uint64(peer.Role)<<32|uint64(peer.ID)+1)%uint64(len(sides))]&c.side != 0
}

func (c *copied) hears(v auth.Verified) bool { return c.sees(v.From(), v.Message()) }

func (c *copied) sends(d departure) {
	if !c.t.n.w.plan.siege.silent && c.sees(d.to, d.msg) {
		c.t.emit(d.to, d.frame, 0)
	}
}
