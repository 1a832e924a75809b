// Package fsstate is the replicated file system: inodes, directories, pages, permissions, locks,
// limits and snapshots, as a deterministic function from operations to results. Replicas that
// execute the same operations at the same agreed times hold the same bytes, and equal 32-byte roots
// prove it (TOCS §6.2: hierarchical state partitions and their digests).
//
// The exported names of this package and of those below it may change in any release. Only
// package files is for other programs.
//
// The package knows nothing of NFS, XDR, replicas or clocks, starts no goroutines and uses no
// randomness. Time comes only from the caller, as agreed time.
//
// The state is one tree (internal/base/tree). Each table in it has one owner among the packages in
// internal, which ARCHITECTURE.md draws. This package owns no keys: it holds the tables, leads each
// operation to its own, and writes to the tree only to load a state or fill a [Cache].
//
// Start reading at [fsop.Op] and [fsop.Result], then call.go, through which every operation goes.
package fsstate
