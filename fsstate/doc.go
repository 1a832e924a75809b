// Package fsstate is the replicated file system: inodes, directories, pages, permissions, locks, limits and snapshots, as a deterministic
// function from operations to results. Replicas that execute the same operations at the same agreed times hold the same bytes,
// and equal 32-byte roots prove it (TOCS §6.2: hierarchical state partitions and their digests).
//
// The package knows nothing of NFS, XDR, replicas or clocks, starts no goroutines and uses no randomness. Time comes only from
// the caller, as agreed time.
//
// Start reading at [Op] and [Result], then [FS.Execute], the entry point, then package tree, which stores all state, and keys.go,
// its key layout.
package fsstate
