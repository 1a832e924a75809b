package lock

import (
	"strings"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/inodes"
)

// From LevelLease on, clients of NFS version 4.1 have a lease: they call at least every LockLease,
// so a longer silence means that they are gone. The front end that heard a client last measures
// this silence, because only it knows when it could hear the client at all. Its report (LockRenew)
// marks the client as lapsed. No time of the state decides that, so no outage and no wrong clock
// ends a lease. Lapsed clients are expired ones (expiry.go): they keep their locks until others ask
// for them, or until a front end hears them again. If nobody reports on a client, it has the
// patience that clients without a lease have.

const (
	// lockLeaseGrain is SeenGrain for these clients.
	lockLeaseGrain = fsop.Time(5e9)
	// LeaseFresh is for how long after a client was heard from no report can end its lease. Such a
	// report has crossed the client's call.
	LeaseFresh = fsop.LockLease / 3
)

// leases reports whether a client with a name has a lease.
func leases(s *inodes.State, name string) bool {
	return s.FeatureLevel.KnowLeases() && strings.HasPrefix(name, fsop.LockLeased)
}

// lapsed reports whether a client's lease is over.
func lapsed(s *inodes.State, c *lockClient) bool { return c.seen == 0 && leases(s, c.client.Name) }

// hasLapsed is lapsed for a client's number.
func (v View) hasLapsed(client uint64) bool {
	var c lockClient
	return v.lockClient(client, &c) && lapsed(v.State, &c)
}

// hearer returns lockClient.state for a client with a lease that a front end has heard. It is never
// 0.
func hearer(via fsop.FrontEnd) uint32 { return uint32(via ^ fsop.NoFrontEnd) }

// lapse ends a client's lease.
//
// Other front ends than the one that heard the client last may say so only if both share a machine
// (LockClient.Via), which is gone if neither is heard. Otherwise the front end may have failed
// alone. A front end that serves only some of the client's files cannot speak for it, because it
// may be anybody's, and lie.
func (l *locking) lapse(number uint64) {
	var c lockClient
	if !l.view().lockClient(number, &c) || !leases(l.state, c.client.Name) || lapsed(l.state, &c) {
		return
	}
	silent := l.now - c.seen
	if c.state != hearer(l.via) && (c.client.Via == "" || silent <= fsop.LockLease) || silent <= LeaseFresh {
		return
	}
	if _, whole := l.view().servedFiles(l.via, number); whole {
		c.seen = 0
		c.put(l.Table)
		l.ClearCache() // fileLocks.heard
	}
}
