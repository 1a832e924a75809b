package pbft

import (
	"math"
	"slices"

	"bfsd/replica/wire"
)

// incarnations records for which store of each replica this one has vouched. A nonce names a store.
//
// A new replica may have had another store before, so each replica vouches only once for each other
// one. Two incarnations would need f+1 correct vouchers each, and there are only 2f+1. Those that
// vouched for one help it to rejoin, too, because their answers may be needed.
type incarnations struct {
	// nonces is by replica, and part of the view's record. 0 means that this replica has vouched for
	// no store yet. Its own entry is its nonce once vouchers have proven it new.
	nonces []uint64
	// suspended is nonces as it was before suspend; nil if this process has not called that.
	suspended []uint64
}

// noVouching stands instead of a nonce if this replica has forgotten for whom it vouched.
const noVouching = math.MaxUint64

// forget makes this replica vouch for nobody.
func (in *incarnations) forget() {
	for i := range in.nonces {
		in.nonces[i] = noVouching
	}
}

// suspend is forget for a replica that may yet prove to be new.
func (in *incarnations) suspend() {
	in.suspended = slices.Clone(in.nonces)
	in.forget()
}

// restore undoes suspend, if this process has called it.
func (in *incarnations) restore() { copy(in.nonces, in.suspended) }

// vouchFor vouches for a replica's incarnation, unless this replica has vouched for another one.
func (c *Core) vouchFor(id wire.ReplicaID, nonce uint64, out *Effects) bool {
	known := &c.incarnations.nonces[id]
	if *known == 0 && nonce != 0 && nonce != noVouching {
		*known = nonce
		c.persistView(out)
	}
	return *known == nonce && nonce != noVouching
}
