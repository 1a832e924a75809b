// Package nfs4 serves NFS versions 4.1 (RFC 8881) and 4.2, without delegations, pNFS and named
// attributes. Of version 4.2 (RFC 7862) it has holes, copies within the server and extended
// attributes (RFC 8276). minor.go has what differs between the minor versions.
//
// A call is a COMPOUND: a list of operations on a current file handle. They become the same
// operations of the file system as the calls of version 3, so replicas learn nothing of this
// protocol, and what both versions change is one state. Some need several: REMOVE is a Lookup, and
// then a Remove or Rmdir. Each operation of the file system is atomic, but a COMPOUND is not.
//
// # Sessions
//
// A session makes each change happen once, whatever is retransmitted. Other servers keep the
// replies for that themselves, and lose them when they restart. Here the file system's own
// duplicate-request cache has them (fsstate): a change is identified by its session, slot and
// sequence number, as a call of version 3 is by its transaction id. So a client continues its
// session through any front end of the cluster. A front end that does not know a session takes it
// up: the session's id says which client it belongs to. It has the client reclaim its files and
// locks, as after the restart of any server, and lets it go on meanwhile.
//
// # Locks and opens
//
// Byte-range locks are in the file system's lock table, together with those of version 3. They
// survive every restart, so there is no grace period. Opens are kept by the front end alone, so
// that they cost no agreement. So nothing can exclude them, and an open that denies others access
// (share_deny) is refused. Permissions are checked at each READ and WRITE, as in version 3.
//
// Package internal/clients owns the records of all this, and their mutex. There, changes under a
// lock are fenced (fence.go), the memory of locks is a cache (holdings.go), a client that waits for
// a lock is called back (waiters.go), a gateway's own machine locks from memory (cover.go), and an
// open file outlives its last name (removed.go).
//
// Start with Server.Serve (server.go), then request.go, which decodes a call, and compound.go,
// which has the table of operations.
//
// # Reasons
//
// The lock table alone decides whether a lock is lost (fsstate/internal/lock/fence.go). A gateway sleeps
// together with its client, so its clock cannot tell. A change under a lock's stateid names its
// owner beside the operation, and executes only while that owner holds a lock on the file. The lock
// is thus its own fencing token: a generation number would need records of clients that hold
// nothing, and space in stateids that have none. Linux drops a lock's stateid when it is told to
// recover, and writes on without it for a moment, so writes without a fence wait for its
// recovery. The front end compares its memory with the table every 10 s, to tell the client
// (holdings.go).
//
// A client of version 4 has one name for locks, renewals and the duplicate-request
// cache: a checksum of its owner name, first address and boot verifier, plus its gateway if that is
// on its own machine. Its session id carries the name to new addresses and other front ends. The
// first address stays in it so that machines made from one image can share a front end.
package nfs4
