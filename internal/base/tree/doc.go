// Package tree is a canonical copy-on-write Merkle tree from 16-byte keys to values of up to a
// page. It gives a replicated state O(1) snapshots and rollback, a digest at the cost of what
// changed, and transfer page by page with proof (TOCS §6.2; unlike the partition tree there, its
// shape follows the content).
//
// # Shape
//
// A radix tree over the key's 32 nibbles. Its shape depends only on the pairs that it holds, never
// on the order of changes. For the pairs below a prefix there is:
//
//   - none: no node;
//   - exactly one, or several whose encodings total at most [leafMax] bytes: one leaf that holds
//     them all, sorted;
//   - otherwise: one inner node at the pairs' longest common prefix, with a child per next nibble
//     that occurs.
//
// So equal contents have equal roots, and 32 bytes suffice to compare a restored, repaired or
// rolled-back replica with others.
//
// # Copy-on-write
//
// Every node records the epoch in which it was made. The writer changes nodes of its own epoch in
// place and copies all others. Taking a snapshot hands out the root and begins an epoch. Nodes of
// past epochs never change except for their cached digest and for what of them is in memory
// ([PageCache]). Both are set atomically, so other goroutines may read and hash snapshots while the
// writer continues. The garbage collector frees memory that no snapshot uses; leaves hold no
// pointers except to their bytes, which it does not scan.
//
// # On a disk
//
// With an [Index], any stored subtree may leave memory (sweep.go) and come back (load.go).
// [Snapshot.Changes] says what to store, and [Tree.Converge] brings another state without needing
// memory for it. A mirror, which only receives states, keeps them in a [Log] instead.
//
// The package does not know what the pairs mean. Start reading at [Tree], then [node].
//
// # Reasons
//
// Nothing must stay in memory (record.go, sweep.go). The store has a record for each inner node of
// the last checkpoint, under its prefix, with each child's digest and size. So the subtrees and
// pages that are used least leave memory. They come back from their records and pairs, and are
// compared with their parents' digests: where something lies changes no result and no root. Only
// tables such as those of clients, locks, settings and the audit log stay. A caller that must not
// wait for a disk tries an operation with what is in memory, and leaves the rest to a fork
// (access.go). Commands without a store use a temporary one (scratch.go).
package tree
