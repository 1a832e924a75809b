package config

import "bfsd/replica/wire"

// Optimisations switches each optimisation of the protocol separately, to measure its effect (bench/null). Every
// combination is safe. DigestReplies, Following and Piggyback may differ between replicas; the
// others must be equal on all.
type Optimisations struct {
	MACs          bool `toml:"macs" comment:"Clients prove a request with a MAC for each replica; off: with a signature, which costs some hundred times as much."`
	Batching      bool `toml:"batching" comment:"Under load requests are ordered together, batch_window batches at a time; off: each by itself, at once."`
	DigestReplies bool `toml:"digest_replies" comment:"One replica answers with the result and the others with its digest; off: all with the result."`
	Tentative     bool `toml:"tentative" comment:"Operations execute as soon as they are prepared, to be undone if they do not commit; off: when they have committed."`
	ReadOnly      bool `toml:"read_only" comment:"Operations that change nothing are not ordered; off: they are ordered like others."`
	LargeRequests bool `toml:"large_requests" comment:"Requests above large_request_bytes travel apart from their batch; off: all travel inside their batch."`
	Piggyback     bool `toml:"piggyback" comment:"COMMITs ride on other messages, or wait for 5 ms; off: each is a message by itself, at once."`
	EarlyPropose  bool `toml:"early_propose" comment:"With durability disk, replicas propose and vote before a batch is on their disks, so a change waits for one sync; off: for three. Off in files that do not have it."`
	Following     bool `toml:"following" json:"-" comment:"Gateways answer reads from their caches, under leases; replicas recall what others change. Off: replicas grant no leases. Members may differ."`
}

// AllOptimisations returns all switches on.
func AllOptimisations() Optimisations {
	return Optimisations{
		MACs: true, Batching: true, DigestReplies: true, Tentative: true, ReadOnly: true, LargeRequests: true, Piggyback: true,
		EarlyPropose: true, Following: true,
	}
}

// Batch returns the maximum number of requests per batch and of batches in flight.
func (c *Cluster) Batch() (requests, window int) {
	if !c.Optimisations.Batching {
		return 1, int(c.Tunables.CheckpointInterval)
	}
	return c.Tunables.BatchRequests, c.Tunables.BatchWindow
}

// LargeRequestBytes is the size above which an operation is sent apart from its batch. Clients and replicas must agree
// on it (wire.Request.Large).
func (c *Cluster) LargeRequestBytes() int {
	if !c.Optimisations.LargeRequests {
		return wire.MaxOp
	}
	return c.Tunables.LargeRequestBytes
}
