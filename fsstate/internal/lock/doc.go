// Package lock is the table of byte-range locks and share reservations, for NFS versions 3 and 4.
//
// It owns the keys from layout.LockTag on that record.go lists. It reads inodes but changes none,
// and knows neither protocol.
//
// Start reading at lock.go, then wait.go and cover.go.
//
// Locks are replicated state (fsop/lockop.go), including waiting clients and notices not yet
// delivered, so restarts lose no lock and need no grace period. A front end records in the state
// that it is about to notify a client, because a lock may only be taken back from a client that was
// certainly not told. A lock client is one boot of a machine, by NSM's state numbers. A later boot
// ends it only if the machine itself reports a restart, since two machines behind one address may
// have the same name.
package lock
