package follow

import (
	"errors"
	"slices"

	"bfsd/replica/config"
)

// A cluster that has begun twice has two histories under the same keys, and a link of one is valid
// in the other. So a replica ends each answer with a line about its own beginning. That follows the
// empty line, where release 0.11 stops reading.

// Beginning compares a replica's history with those of others (replica/internal/origin).
type Beginning interface {
	// Claim returns the line for an answer, without its end.
	Claim() []byte
	// Conflicts reports whether another's line is of another history. It came from the address of
	// replica id in a group of n; id is negative for other addresses.
	Conflicts(claim []byte, id, n int) bool
}

var errOtherBeginning = errors.New("it says that it has another beginning of this cluster")

// SetBeginning makes the keeper refuse the links of those who claim another beginning.
func (k *Keeper) SetBeginning(b Beginning) { k.beginning.Store(&b) }

// claim returns nothing if the member has no Beginning.
func (k *Keeper) claim() []byte {
	b := k.beginning.Load()
	if b == nil {
		return nil
	}
	return append((*b).Claim(), '\n')
}

// conflicts judges the last line of the answer from an address.
func (k *Keeper) conflicts(addr string, claim []byte) bool {
	b := k.beginning.Load()
	if b == nil || claim == nil {
		return false
	}
	replicas := k.Chain().Cluster().Replicas
	id := slices.IndexFunc(replicas, func(r config.Replica) bool { return r.Peer == addr })
	return (*b).Conflicts(claim, id, len(replicas))
}
