package fsop

import "cmp"

// LockHeld lists what a client with a lease holds on the files that the front end serves.
type LockHeld struct {
	Client LockClient
}

// Holding is a lock or a reservation.
type Holding struct {
	Ino   uint64
	SVID  uint32
	OH    string // the mark of a lock; the owner of a reservation
	Range LockRange
	Share bool
}

// LockHeldResult answers LockHeld.
type LockHeldResult struct {
	Head
	Holdings []Holding
	Lapsed   []uint64 // the client's numbers for LockRenew, if its lease is over
}

// LockForget releases holdings of a client with a lease, or parts of them. Locks that have got
// another mark meanwhile stay, so a late copy does no harm.
type LockForget struct {
	Client   LockClient
	Holdings []Holding // LockForgetMax at most
}

// LockForgetMax bounds LockForget.Holdings.
const LockForgetMax = LockListMax

// Kind implements Args.
func (*LockHeld) Kind() Kind { return KindLockHeld }

// Kind implements Args.
func (*LockForget) Kind() Kind { return KindLockForget }

func (a *LockForget) check() *OpError {
	return cmp.Or(atMost(LockForgetMax, EBADOP, "%d holdings to release", len(a.Holdings)), a.Client.check())
}

const (
	// LockLeased begins the names of clients that have a lease. Clients of NLM have host names,
	// which contain no slash.
	LockLeased = "nfs4/"
	// LockLease is how long such a client may be silent.
	LockLease = Time(90e9)
	// LockLapsed is added to a client's number in LockRenew to report that its lease is over.
	LockLapsed = 1 << 63
)
