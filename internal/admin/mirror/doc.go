// Package mirror keeps the directory of bfsd mirror: one state of a cluster, and what has arrived of
// the next. It is the target of a transfer.Copy. The caller decides whose signatures prove a state.
//
// # Format 1
//
//	head, head.copy   two copies of a head: its SHA-256 in hex on a line, then JSON
//	nodes/NNNNNNNNNN  the segments of a tree.Log, numbered in hex
//	lock, readers     empty; locked by the one writer, and by readers against deletions
//	mirror.old-N      an earlier mirror, which only an administrator deletes (SetAside)
//
// A writer appends to the log, syncs it, and only then replaces the head. It deletes only what the
// head does not lead to. So a crash or a full disk leaves the last state whole.
//
// The head also says how many bytes the segments had, so the loss of one shows when they are listed.
//
// Start reading at Open, then Mirror.Restore.
//
// # Reasons
//
// A replica's store does not serve here. A transfer changes it in place, so it has no whole state
// meanwhile, and its database rewrites megabytes now and then, however small the change. Here the
// tree is its own index, so damage anywhere is repaired in one way: a subtree is fetched again.
package mirror
