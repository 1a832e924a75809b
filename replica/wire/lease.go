package wire

// Renew is RENEW: a client with a cache asks a replica for a read lease with watches, and acknowledges
// recalls (replica/lease/README.md).
type Renew struct {
	Client  ClientID
	Life    uint64 // requests with smaller numbers come from an earlier process with the client's key
	Number  uint64 // of the lease that the client asks for; 0: none
	Table   uint64 // the name of the replica's table, as far as the client knows
	Applied uint64 // the client has applied that table's recalls up to this number
	// Hits and Misses count the cache's reads without and with a call. They only serve the status.
	Hits, Misses uint64
}

// Kind is KindRenew.
func (*Renew) Kind() Kind { return KindRenew }

// Origin is the client the message claims to be from.
func (r *Renew) Origin() ClientID { return r.Client }

func (*Renew) check() error { return nil }

// Lease is LEASE, the answer to RENEW: until the lease ends, the sender shows nobody another client's
// change to a watched object before the receiver has acknowledged its recall.
type Lease struct {
	Replica ReplicaID
	Life    uint64 // of the RENEW
	Number  uint64 // of the lease; 0: none, and the sender wants an acknowledgement
	Table   uint64 // the name of the sender's table of watches
	Recalls uint64 // the number of the table's last recall
	// Objects are those of the last recalls, one each. An earlier recall that the receiver has not
	// applied stands for all objects.
	Objects []uint64
}

// MaxRecalls bounds Lease.Objects.
const MaxRecalls = 1024

// Kind is KindLease.
func (*Lease) Kind() Kind { return KindLease }

// Sender is the replica the message claims to be from.
func (l *Lease) Sender() ReplicaID { return l.Replica }

func (l *Lease) check() error { return atMost(MaxRecalls, len(l.Objects), "recalls") }

// Watching is the part of a REPLY for a client that asks with RENEW. Links of versions without that
// message must not carry it.
type Watching struct {
	// Table and Recalls are those of a LEASE, so that the reply cannot overtake a recall. Both are 0
	// if the client has acknowledged all recalls.
	Table, Recalls uint64
	// Watched says that the sender watches the objects that the result shows, or that the operation
	// has changed.
	Watched bool
}
