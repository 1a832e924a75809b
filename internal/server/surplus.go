package server

import (
	"slices"

	"bfsd/fsstate"
	"bfsd/internal/client/snapshots"
	"bfsd/replica/observe"
)

// surplus is the snapshots whose deletion helps a full file system. It is valid only for the
// snapshots in among.
type surplus struct {
	found *observe.Surplus
	among []observe.Snapshot
}

// findSurplus reads all keys of the snapshots.
func findSurplus(state *fsstate.Snapshot) surplus {
	files := fileUse(state)
	excess, limit := files.Excess()
	names, bytes, err := snapshots.Advise(snapshots.Of(state), excess, limit)
	if err != nil { // as in an old store, before its first new batch
		return surplus{}
	}
	return surplus{&observe.Surplus{Snapshots: append([]string{}, names...), Bytes: bytes}, files.Snapshots}
}

// surplusOf returns the surplus of a file system, nil if it needs none or none is known for its snapshots.
func (r *incarnation) surplusOf(files *observe.FileUse) *observe.Surplus {
	if excess, _ := files.Excess(); excess == 0 || len(files.Snapshots) == 0 {
		return nil
	}
	s := r.surplus.get()
	if !slices.EqualFunc(s.among, files.Snapshots, func(a, b observe.Snapshot) bool { return a.Name == b.Name && a.TakenMs == b.TakenMs }) {
		return nil
	}
	return s.found
}
