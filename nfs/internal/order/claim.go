package order

import (
	"hash/maphash"
	"math"
	"net/netip"

	"bfsd/nfs/rpc"
)

// Object is the hash of a file handle, of a name below one, or of a user. A collision costs only a
// needless wait.
type Object uint64

var seed = maphash.MakeSeed()

// File returns the object of a file handle. The handle need not be valid.
func File(fh []byte) Object { return Object(maphash.Bytes(seed, fh)) }

// Entry returns the object of a name in a directory.
func (o Object) Entry(name string) Object {
	type entry struct {
		dir  Object
		name string
	}
	return Object(maphash.Comparable(seed, entry{o, name}))
}

// machineOf drops the zone, as operations do.
func machineOf(call *rpc.Call) netip.Addr { return call.Peer.WithZone("") }

func userOf(call *rpc.Call) Object {
	type user struct {
		machine netip.Addr
		uid     uint32
	}
	return Object(maphash.Comparable(seed, user{machineOf(call), call.Cred.UID}))
}

// mode says for which earlier claims on the same bytes a claim waits.
type mode uint8

const (
	exclusive    mode = iota // for all
	shared                   // for exclusive ones
	afterOverdue             // for those of overdue calls; no claim waits for this one
	afterOwn                 // for those of the same machine; no claim waits for this one either
)

// claim is a range lock on the bytes first to last of an object.
type claim struct {
	object      Object
	mode        mode
	first, last uint64
}

func whole(o Object, m mode) claim { return part(o, m, 0, 0) }

// part claims a range. A length of 0 reaches to the end.
func part(o Object, m mode, offset, length uint64) claim {
	return claim{o, m, offset, offset + min(length-1, math.MaxUint64-offset)}
}

// Claims list what a call is about to change, by its arguments alone.
//
// Arguments do not tell which file a name has. So a change of any file may conflict with the removal
// of any name. It waits for its own user's removals, and only for overdue ones, because waiting for
// all would slow down programs that run side by side.
type Claims struct {
	list     []claim
	write    *pendingWrite // may be nil
	byHandle bool          // the call changes a file, opens it for that, or unlocks it
	unlinks  bool          // the call removes, replaces or truncates a file that it knows by name
}

// Claimant is a decoded call (rpc.Call.Decoded) that knows its claims.
type Claimant interface{ Claims() Claims }

// Write claims a range of a file. A length of 0 reaches to the end.
func (c *Claims) Write(file Object, offset, length uint64) {
	if c.list == nil {
		c.list = make([]claim, 0, 2) // Claims.of adds one
	}
	c.list = append(c.list, part(file, exclusive, offset, length))
	c.byHandle = true
}

// SetAttr claims all of a file, because a write also changes size, times and set-id bits.
func (c *Claims) SetAttr(file Object) { c.Write(file, 0, 0) }

// Read claims the source of a copy, or a name by which a file is opened for writing.
func (c *Claims) Read(o Object, offset, length uint64) {
	c.list = append(c.list, part(o, shared, offset, length))
}

// Open notes that a file is opened for writing, by its handle. An open file outlives its removal,
// so its writes would be confirmed, and lost.
func (c *Claims) Open() { c.byHandle = true }

// Create claims a new name.
func (c *Claims) Create(entry Object) { c.list = append(c.list, whole(entry, exclusive)) }

// Unlink claims a name whose file is removed, renamed, replaced or truncated.
func (c *Claims) Unlink(entry Object) {
	c.Create(entry)
	c.unlinks = true
}

// Unlock keeps a lock until its machine's changes of the file have ended. They would otherwise
// replace what the next holder writes, perhaps through another front end.
func (c *Claims) Unlock(file Object) {
	c.list = append(c.list, whole(file, afterOwn))
	c.byHandle = true
}

// of returns all claims of a call.
func (c *Claims) of(call *rpc.Call) []claim {
	list := c.list
	if c.byHandle {
		list = append(list, whole(userOf(call), afterOverdue))
	}
	if c.unlinks {
		list = append(list, whole(userOf(call), shared))
	}
	return list
}
