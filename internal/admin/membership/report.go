package membership

import (
	"slices"
	"strings"

	"bfsd/internal/admin/doctor"
	"bfsd/internal/base/terminal"
	"bfsd/internal/cluster/clusterdir"
	"bfsd/replica/epoch"
	"bfsd/replica/wire"
)

// report says, after a step, which replicas are no longer needed and which old keys may survive.
func (r *run) report(change *epoch.Change) {
	now, before := r.now(), r.previous()
	r.sayf("Epoch %d works, and has a checkpoint of its own.", change.Epoch)
	if before == nil {
		return
	}
	former, present := r.ask(before.in(now)).Replicas, r.ask(now).Replicas
	for id, old := range before {
		switch {
		case id >= len(change.Replicas) || change.Replicas[id].New:
			r.release(id, old.Peer, slices.Concat(r.Steps[r.Done:]...)) // a later step may need its machine
			r.warnOfKey(id, old.Peer, &former[id], former[id].Retired())
		case change.Replicas[id].Key == change.From[id]:
			r.sayf("Replica %d keeps its key, because it took no part. When it works again, run bfsd member rotate-keys.", id)
			continue
		default:
			r.warnOfKey(id, change.Replicas[id].Peer, &present[id], present[id].EpochNumber() == change.Epoch)
		}
		for _, path := range clusterdir.KeyCopies(r.dir, wire.ReplicaID(id), r.Homes[id]) { // a later step needs its join key
			r.sayf("An old key of replica %d is not erased: delete %s.", id, terminal.Quote(path))
		}
	}
}

func (r *run) release(id int, peer string, next group) {
	switch {
	case next.uses(peer): // its successor runs there
	case clusterdir.OfUp(r.dir) && isHere(peer):
		r.sayf("The old replica %d at %s is no longer needed. Leave bfsd up running for its gateway.", id, peer)
	case slices.ContainsFunc(next, func(n epoch.Replica) bool { return hostOf(n.Peer) == hostOf(peer) }):
		r.sayf("The old replica %d at %s may be stopped. Leave its machine on, for the other replicas there.", id, peer)
	default:
		r.sayf("The old replica %d at %s may be switched off. Its disk still has all files.", id, peer)
	}
}

// warnOfKey says why a replica may still have an old key, unless it claims to have none.
func (r *run) warnOfKey(id int, peer string, a *doctor.Replica, followed bool) {
	const text = "An old key of replica %d at %s is not erased: %s."
	switch {
	case !followed:
		r.sayf(text, id, peer, "that machine has not confirmed the change. If it stays down, and no files are missing, wipe its disk")
	case len(a.Epoch.OldKeys) > 0:
		r.sayf(text, id, peer, "it says that it could not erase "+strings.Join(a.Epoch.OldKeys, ", "))
	}
}
