// Package transfer moves the replicated state between replicas, and to backups (TOCS §4.6, state
// transfer). A state is a tree whose nodes are addressed by their digests, so a fetcher checks each
// node itself and trusts no source.
//
// Download chooses the source of each node; it has neither goroutines nor a clock, and the
// simulator runs it, too. Fetcher runs it in a process, and Cache keeps the nodes of interrupted
// transfers if there is no store. States holds the states that peers can fetch, and Giver limits how
// fast they do. Copy fetches the state of a running group for a backup.
//
// The package knows neither the protocol core nor the meaning of a node. Start reading at Download.
//
// # Reasons
//
// A state transfer changes the stored tree in steps (internal/base/tree/converge.go,
// replica/internal/treestore). The store always has one canonical tree, if need be a mixture of two
// states. So a transfer needs no second copy, and continues for a newer state and after a restart:
// it compares digests, as it does anyway. The price is that a replica which crashes after the first
// step has no checkpoint, like one with a damaged disk; it keeps its votes. The old state stays as
// a kept version until the disk runs short. A request names the place of each node
// (replica/wire/place.go), so sources need no table of digests.
//
// A transfer passes through, like a large read. Sources read rows of pages past their caches
// (internal/base/tree/give.go), both sides hash several pages at a time, and the fetcher writes one step
// while the next arrives.
//
// State transfer gives way to users at its sources (giving.go). While operations execute, each
// source sends 10 MiB/s, and twice as much after each second, so a busy cluster still gets its
// replica back. Lower priority for the fetching process helped less, and a faulty fetcher would
// ignore it.
//
// A backup is a state transfer to a client (copy.go), not a file from one replica. Each node is
// checked against a root that f+1 replicas signed, and the state must contain the reply to an
// operation that the group ordered when the copy began. So f replicas can neither falsify a backup
// nor pass off an old one, and any f+1 running replicas suffice. The price is a key that may read
// everything, and space on the exporter's disk for a copy of the state.
package transfer
