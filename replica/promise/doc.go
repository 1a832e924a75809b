// Package promise lets clients answer reads from copies without becoming inconsistent. Replicas
// promise such a client that nobody learns of another client's change before the client has stopped
// using its copy. README.md has the rules and their proof.
//
// A Giver makes a replica's promises, a Holder counts a client's, and a Ledger decides what a
// client may put into its copy and answer from it. All three are deterministic: callers pass the
// time, and run them in one goroutine or under a lock. The replica (replica/follow.go), the gateway
// (internal/fsservice/follow.go) and the simulator (replica/sim/follow.go) share them.
//
// # Reasons
//
// Front ends answer reads of names, attributes and small files themselves (replica/promise,
// internal/fsservice/follow.go). The cache is filled by what users ask for, not by a transfer of
// the whole state: it costs nothing at the start and after an interruption, fits any number of
// files, and gives a front end's key no more than it could read anyway. Replicas describe the
// effects of changes, so the cache never executes operations, and different releases cannot
// disagree about them.
//
// Front ends read large files ahead (internal/fsservice/ahead.go). Kernel clients ask for one or
// two pieces at a time, so the network to the replicas would be idle while a piece goes on to the
// client. The pieces are part of the cache, under the same read leases. A front end without a cache
// reads nothing ahead, because another client could change the file meanwhile.
package promise

import "time"

// Term is how long a client may rely on a promise, from the moment when it asked. It is the longest time for which a
// client that has crashed delays the others.
const Term = 500 * time.Millisecond

// kept returns how long a replica keeps a promise of a term, from the moment when it gave it. The tenth more allows for
// monotonic clocks that run at different rates.
func kept(term int64) int64 { return term + term/10 }
