// Package promise has the names under which services and programs know read leases. A promise is a
// lease under which a client watches everything: nobody learns of another client's change before
// the client has stopped using its copy. internal/core/lease/README.md has the rules and their proof.
package promise

import (
	"bfsd/internal/core/lease"
	"bfsd/replica/wire"
)

// Term is how long a client may rely on a promise, from the moment when it asked. It is the longest time for which a
// client that has crashed delays the others.
const Term = lease.Term

type (
	// Counts shows what leases cost.
	Counts = lease.Counts
	// Extent says for whom an operation's effects are news.
	Extent = lease.Extent
	// Place is a change's place in the order that the group agreed on.
	Place = lease.Place
)

// The extents.
const (
	Nothing = lease.Nothing // reads show no difference
	Objects = lease.Objects // the description has all that changed
	Rules   = lease.Rules   // how reads are answered: no copy can follow that
)

// After is the place after all changes of a batch.
func After(seq wire.Seq) Place { return lease.After(seq) }

// Agreed returns where an ordered operation is in the order, and what it changed, according to the replies that support
// its result. effects is nil if they do not agree on that, and the operation's batch is at.Seq or an earlier one. at is
// zero if they do not even agree on a batch.
func Agreed(replies []*wire.Reply, f int) (at Place, effects []byte) { return lease.Agreed(replies, f) }
