// Package lease lets clients answer reads from caches without becoming inconsistent. Replicas watch
// the objects that a client may have cached. While its lease lasts, nobody learns of another client's
// change to one of them before the client has stopped using it. README.md has the numbered rules and
// their proof. The package knows neither files nor how changes are ordered.
//
// A Grantor is a replica's side, and a Holder a client's. The Holder's Ledger orders what enters the
// cache. All are deterministic: callers pass the time. The replica (replica/leases.go), the client
// (replica/client/leases.go), the gateway (internal/client/cache) and the simulator share them.
package lease

import "time"

// Object names a part of the state that a cache may have.
type Object = uint64

// Settings is the object that all answers depend on. Only a recall of everything ends its watch.
const Settings Object = 0

// Derived is the first of the objects that no description of a change has. A cache cannot follow its
// own changes to those, so they are recalled from it, too.
const Derived Object = 3 << 62

// Term is how long a client may rely on a lease, from the moment when it asked. It is the longest
// time for which a client that has crashed delays the others.
const Term = 500 * time.Millisecond

// Renewed is how often a client that reads asks for a lease.
const Renewed = Term / questions

// kept returns how long a replica honours a lease, from the moment when it gave it. The tenth more
// allows for monotonic clocks that run at different rates.
func kept(term int64) int64 { return term + term/10 }
