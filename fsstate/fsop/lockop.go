package fsop

import (
	"cmp"
	"hash/crc32"
)

// Byte-range locks and share reservations, for NFS version 3 clients and their lock protocol, NLM
// version 4 (X/Open, "Protocols for Interworking: XNFS", chapter 10). They are replicated state
// like files: there is one lock table, whatever front end takes a call and whichever replicas fail.
// lock/record.go describes its records.

const (
	// LockNameMax bounds the names of a client and of a front end, in bytes.
	LockNameMax = 255
	// lockOwnerMax bounds LockOwner.OH, in bytes (XNFS §10.2: MAXNETOBJ_SZ).
	lockOwnerMax = 1024
	// LockListMax is the maximum number of entries in one LockGrants, LockClients or LockRenew.
	LockListMax = 64
)

// LockClient identifies a client machine, together with Op.Machine. The name alone is not enough
// because anybody can claim it, nor is the address, which several machines may share. A client with
// a lease keeps its name at a new address (LevelFences).
type LockClient struct {
	Name string // the machine's name for itself
	Via  string // the front end, if the machine's address has a meaning only there, such as 127.0.0.1; else ""
}

// LockOwner holds a lock or waits for one. Locks of one owner never conflict. A Linux client
// numbers its processes separately for each server that it has mounted, so the same SVID through
// another server is another owner (lock/server.go).
type LockOwner struct {
	Client LockClient
	SVID   uint32 // the process, as the client numbers it
	OH     string // opaque bytes that distinguish owners of one process: those of locks only at level 1
}

// LockRange is a range of bytes. A Length of 0 means up to the end of the file, even if that moves.
type LockRange struct {
	Offset uint64
	Length uint64
}

// Bounds returns the first and the last byte of a range, or EFBIG if it exceeds off_t.
func Bounds(r LockRange) (first, last uint64, s Status) {
	switch {
	case r.Offset > SizeMax || r.Length > 0 && r.Length-1 > SizeMax-r.Offset:
		return 0, 0, EFBIG
	case r.Length == 0:
		return r.Offset, SizeMax, OK
	}
	return r.Offset, r.Offset + r.Length - 1, OK
}

// Lock takes a lock, in place of those that its owner holds in the range (fcntl(2), F_SETLK). If
// another owner's lock conflicts, the status is EAGAIN. With Block it then waits in the queue, in
// order of arrival, or fails with EDEADLK if that would deadlock. A repeated request keeps its
// place. ENOLCK: a limit of the table is reached.
type Lock struct {
	Object    Handle
	Owner     LockOwner
	Range     LockRange
	Exclusive bool
	Block     bool
	// Reclaim asks for a lock that the client held before what it took for a restart of the server.
	// It is granted only if the owner still holds it. Restarts lose no locks, so a missing one was
	// released, and others may have held it since.
	Reclaim bool
	// State is the client's NSM state number, which rises when the client restarts; 0 if it does
	// not say. See lock/life.go.
	State  uint32
	Front  string // the front end that takes the call, and calls the client back when the lock is granted
	Server string // the address that the client called, from which it expects that callback; "" if unknown
}

// LockTest asks whether Lock would be granted, and if not, for a conflicting lock (F_GETLK).
type LockTest struct {
	Object    Handle
	Owner     LockOwner
	Range     LockRange
	Exclusive bool
}

// LockCancel cancels a Lock that waits. EAGAIN if it was granted meanwhile: the owner has the lock,
// and must unlock it. Below LevelAccess, EAGAIN if no Lock waits.
type LockCancel struct {
	Object    Handle
	Owner     LockOwner
	Range     LockRange
	Exclusive bool
}

// Unlock releases what the owner holds in the range, if anything.
type Unlock struct {
	Object Handle
	Owner  LockOwner
	Range  LockRange
}

// Share reserves a file against being opened by others (the share modes of DOS, XNFS §10.3.7). Two
// owners' reservations conflict if one denies what the other accesses (EAGAIN). Like locks they are
// advisory. Owner.SVID is not part of a reservation's owner.
type Share struct {
	Object Handle
	Owner  LockOwner
	Access uint32 // ShareRead, ShareWrite or both
	Deny   uint32
	State  uint32
}

// The bits of Share's Access and Deny.
const (
	ShareRead  = 1
	ShareWrite = 2
	ShareMask  = ShareRead | ShareWrite
)

// Unshare ends a reservation, if there is one.
type Unshare struct {
	Object Handle
	Owner  LockOwner
}

// LockRelease ends everything that a client holds and waits for, because it has restarted. Without
// All it does so only if State is newer than the one that the client locked under, so that late and
// duplicate notifications change nothing.
type LockRelease struct {
	Client LockClient
	State  uint32
	All    bool
}

// LockGrants lists the granted requests of a front end that it has yet to tell their clients about.
type LockGrants struct {
	Front string
}

// LockAnswer records the callback that tells a client about its granted lock. A front end reports
// GrantSending before it calls the client, and afterwards how the call ended. ENOENT if there is
// nothing left to tell.
type LockAnswer struct {
	Object Handle
	ID     uint64 // LockGrant.ID
	Answer GrantAnswer
}

// GrantAnswer is what LockAnswer records.
type GrantAnswer uint8

// The answers.
const (
	// GrantSending: the call is about to be made; from here on the client may know of the grant.
	GrantSending GrantAnswer = iota
	// GrantAccepted: the client has its lock.
	GrantAccepted
	// GrantRefused: the client does not wait for this lock. It is released, unless the answer to an
	// earlier call was lost: then the client may hold the lock, and have forgotten that it waited.
	GrantRefused
	// GrantUndelivered: the call certainly did not reach the client. If none does for long enough,
	// the lock is released.
	GrantUndelivered
)

// LockClients lists the clients with records on files that the front end serves, from number
// After+1 on. Locks, requests and reservations are records. Front ends send LockLives, but logs may have this.
type LockClients struct {
	After uint64
}

// LockLives is LockClients with what distinguishes the lives of a machine. At level 1 it is
// no operation (EBADOP).
type LockLives struct {
	After uint64
}

// LockRenew reports that clients are alive, which keeps their locks from expiring, or with
// LockLapsed that their lease is over. It ignores those that LockClients would not list.
type LockRenew struct {
	Clients []uint64 // 64 at most
}

// LockResult answers the operations that change the lock table.
type LockResult struct {
	Head
	// Blocked says for a Lock with EAGAIN that it waits, and with OK that it has taken a cover. For a
	// fenced Unlock it says that the owner still blocks others on the file.
	Blocked bool
	Wake    bool // waiting requests were granted
}

// LockTestResult answers LockTest. With EAGAIN, Holder is a conflicting lock. With ECOVERED it is
// set if one cover is that of the owner's own client, and has only its number as the SVID.
type LockTestResult struct {
	Head
	Holder *LockHolder
}

// LockHolder is a lock and its owner.
type LockHolder struct {
	Owner     LockOwner
	Range     LockRange
	Exclusive bool
}

// LockGrant is a request that waited and was granted.
type LockGrant struct {
	ID        uint64
	Object    Handle
	Machine   string // the client's address
	Owner     LockOwner
	Range     LockRange
	Exclusive bool
	Server    string // Lock.Server
	Since     Time   // when it was granted, by the clock of locks (layout/clock.go)
}

// LockGrantsResult answers LockGrants. Waiting says that other requests wait through this front
// end. More says that there are more than 64 grants.
type LockGrantsResult struct {
	Head
	Grants  []LockGrant
	Waiting bool
	More    bool
}

// LockClientInfo is what a front end needs to check whether a client with records is alive, and no
// more.
type LockClientInfo struct {
	Number  uint64
	Machine string
	Via     string // LockClient.Via
	Seen    Time   // when it was last heard from; 0 if its lease is over
}

// LockClientsResult answers LockClients. More says that there are more.
type LockClientsResult struct {
	Head
	Clients []LockClientInfo
	More    bool
}

// Kind implements Args.
func (*Lock) Kind() Kind { return KindLock }

// Kind implements Args.
func (*LockTest) Kind() Kind { return KindLockTest }

// Kind implements Args.
func (*LockCancel) Kind() Kind { return KindLockCancel }

// Kind implements Args.
func (*Unlock) Kind() Kind { return KindUnlock }

// Kind implements Args.
func (*Share) Kind() Kind { return KindShare }

// Kind implements Args.
func (*Unshare) Kind() Kind { return KindUnshare }

// Kind implements Args.
func (*LockRelease) Kind() Kind { return KindLockRelease }

// Kind implements Args.
func (*LockGrants) Kind() Kind { return KindLockGrants }

// Kind implements Args.
func (*LockAnswer) Kind() Kind { return KindLockAnswer }

// Kind implements Args.
func (*LockClients) Kind() Kind { return KindLockClients }

// LockLife is a life of a client machine, from one restart to the next, in which it has records.
type LockLife struct {
	LockClientInfo
	Name  string // the machine's name for itself
	State uint32 // its NSM state number; 0 if it did not say
	Last  bool   // no later life has locked; if it has a lease: no other front end has heard it later than the one that asks
}

// LockLivesResult answers LockLives. More says that there are more.
type LockLivesResult struct {
	Head
	Lives []LockLife
	More  bool
}

// Kind implements Args.
func (*LockLives) Kind() Kind { return KindLockLives }

// Kind implements Args.
func (*LockRenew) Kind() Kind { return KindLockRenew }

func (c *LockClient) check() *OpError {
	if len(c.Name) > LockNameMax || len(c.Via) > LockNameMax {
		return refuse(EBADOP, "lock client with names of %d and %d bytes, %d at most", len(c.Name), len(c.Via), LockNameMax)
	}
	return nil
}

func (o *LockOwner) check() *OpError {
	return cmp.Or(atMost(lockOwnerMax, EBADOP, "lock owner of %d bytes", len(o.OH)), o.Client.check())
}

func (a *Lock) check() *OpError {
	if len(a.Front) > LockNameMax || len(a.Server) > MachineMax {
		return refuse(EBADOP, "front end's name of %d bytes, address of %d", len(a.Front), len(a.Server))
	}
	return a.Owner.check()
}

func (a *Share) check() *OpError {
	if a.Access&^ShareMask != 0 || a.Deny&^ShareMask != 0 {
		return refuse(EBADOP, "share access %#x, deny %#x", a.Access, a.Deny)
	}
	return a.Owner.check()
}

func (a *LockAnswer) check() *OpError {
	if a.Answer > GrantUndelivered {
		return refuse(EBADOP, "unknown answer %d to a grant", a.Answer)
	}
	return nil
}

const (
	// LockExpiry is how long a client may be silent at level 1.
	LockExpiry = Time(3600e9)
	// LockSilence is how long it may be silent from LevelLocks on. An NFS version 3 client need not
	// say anything while it holds a lock, and its firewall may block calls to it, so an hour of
	// silence means little.
	LockSilence = 24 * LockExpiry
)

// ServerSum returns what Op.Caller is for LockTest, LockCancel and Unlock: a checksum of the
// address that the client called, as in Lock.Server, or 0 if that is unknown.
func ServerSum(server string) uint32 { return crc32.ChecksumIEEE([]byte(server)) }
