package fsstate

import "strings"

// From rulesLease on, clients of NFS version 4.1 have a lease: they call at least every LockLease, so a longer silence means that
// they are gone. The front end that heard a client last measures this silence, because only it knows when it could hear the client
// at all. Its report (LockRenew) marks the client as lapsed. No time of the state decides that, so no outage and no wrong clock ends
// a lease. Lapsed clients are expired ones (lockexpiry.go): they keep their locks until others ask for them, or until a front end
// hears them again. If nobody reports on a client, it has the patience that clients without a lease have.

// rulesLease is the version from which that is so. By earlier rules these clients are like all others.
const rulesLease Rules = 3

// KnowLeases reports whether states under these rules know the leases of clients of NFS version 4.1.
func (r Rules) KnowLeases() bool { return r >= rulesLease }

const (
	// LockLeased begins the names of clients that have a lease. Clients of NLM have host names, which contain no slash.
	LockLeased = "nfs4/"
	// LockLease is how long such a client may be silent.
	LockLease = Time(90e9)
	// LockLapsed is added to a client's number in LockRenew to report that its lease is over.
	LockLapsed = 1 << 63

	// lockLeaseGrain is lockSeenGrain for these clients.
	lockLeaseGrain = Time(5e9)
	// lockLeaseFresh is for how long after a client was heard from no report can end its lease. Such a report has crossed the
	// client's call.
	lockLeaseFresh = LockLease / 3
)

// leases reports whether a client with a name has a lease.
func (s *super) leases(name string) bool {
	return s.rules.KnowLeases() && strings.HasPrefix(name, LockLeased)
}

// lapsed reports whether a client's lease is over.
func (s *super) lapsed(c *lockClient) bool { return c.seen == 0 && s.leases(c.client.Name) }

// hasLapsed is lapsed for a client's number.
func (v view) hasLapsed(client uint64) bool {
	var c lockClient
	return v.lockClient(client, &c) && v.super.lapsed(&c)
}

// hearer returns lockClient.state for a client with a lease that a front end has heard. It is never 0.
func hearer(via FrontEnd) uint32 { return uint32(via ^ NoFrontEnd) }

// lapse ends a client's lease.
//
// Other front ends than the one that heard the client last may say so only if both share a machine (LockClient.Via), which is gone
// if neither is heard. Otherwise the front end may have failed alone. A front end that serves only some of the client's files cannot
// speak for it, because it may be anybody's, and lie.
func (l *locking) lapse(number uint64) {
	var c lockClient
	if !l.view().lockClient(number, &c) || !l.super.leases(c.client.Name) || l.super.lapsed(&c) {
		return
	}
	silent := l.now - c.seen
	if c.state != hearer(l.via) && (c.client.Via == "" || silent <= LockLease) || silent <= lockLeaseFresh {
		return
	}
	if _, whole := l.view().servedFiles(l.via, number); whole {
		c.seen = 0
		c.put(l.FS)
		l.forgetLocks() // fileLocks.heard
	}
}
