// Package fsstate is the replicated file system: inodes, directories, pages, permissions, locks,
// limits and snapshots, as a deterministic function from operations to results. Replicas that
// execute the same operations at the same agreed times hold the same bytes, and equal 32-byte roots
// prove it (TOCS §6.2: hierarchical state partitions and their digests).
//
// The package knows nothing of NFS, XDR, replicas or clocks, starts no goroutines and uses no
// randomness. Time comes only from the caller, as agreed time.
//
// Start reading at [Op] and [Result], then [FS.Execute], the entry point, then package tree, which
// stores all state, and keys.go, its key layout.
//
// # Settings and exports
//
// The state contains the clients, their rights and the size of the file system (settings.go), so
// executing the log again gives the same results whatever cluster.toml says then. Operators change
// them by signed commands. Each replica also votes for its own file through its internal client;
// when a quorum votes alike, the state takes over what changed compared with the last file taken
// over. Edited files thus take effect everywhere at once, and no file undoes an operator's command.
//
// The file system is full before the replicas' disks are (room.go, cmd/bfsd/room.go). Equal disks
// fill together, and with full disks no operation can be ordered, not even a removal. So each
// replica estimates how many bytes of files its disk has space for, and votes for that limit; the
// state ignores the f smallest votes.
//
// Exports are places in the tree (region.go). The longest exported path above an object decides, at
// execution time. Handles carry no export, so there is none to forge. Linux's server puts the
// export into the handle and by default does not check it; its check encodes the parent directory,
// which renames break. For this purpose an inode knows the directories of its names (8 bytes each,
// more for hard links). Rename and link do not cross exports, as between XFS project quotas. The
// price is a walk to the root for each operation if subdirectories are exported, bounded at 2048
// levels.
//
// # Snapshots
//
// Users' snapshots are pairs of the same tree (snapshots.go). Before a pair changes for the first
// time after a snapshot, its old value goes to that snapshot's layer. So one signed root proves all
// snapshots, and the store, state transfer, page cache, scrub and backups know nothing of them; a
// frozen tree for each snapshot would need its own code in all five. The price is a copy of each
// page that is overwritten, and another when a deleted snapshot's layer goes to an older one.
// Removal and truncation leave the pages where they are until the file grows over them (tail.go),
// and appended pages need no copy.
//
// Every read in a snapshot checks the directories above, and a directory there has other handles
// for each way in (pastaccess.go, pasthandle.go). A kernel shares its lookups among its users, and
// moves a directory to where it saw it last. The handle holds the depth below .snapshot, for which
// the generation has space; it would have none for a second inode number.
//
// The hidden directory always exists, and an operator can rename it. A client remembers a missing
// name, so the directory cannot appear later. A directory's owner may make a real entry with its
// name, but that alone is not enough: programs that look before they make a directory never ask.
//
// A restore is a job in the state (restore.go), which removes what differs and then brings the old
// inodes back under their numbers. So it needs no search for renamed files, and the file system is
// sound after each step. A page can be shared only by neighboring snapshots, so overwritten pages
// are copied while the snapshot for the undo exists, if need be beyond the size of the file system.
// Sharing across snapshots would turn each inode's chain of versions into a tree.
//
// Work that nobody asks for is an operation (upkeep.go, cmd/bfsd/upkeep.go). The state has no
// timers, so each replica orders an Upkeep while a snapshot is due, a deleted one holds space, a
// restore runs, or files are to be counted for quotas. Each does a bounded part, and nothing before
// its time.
//
// # Locks
//
// Locks are replicated state (lockop.go), including waiting clients and notices not yet delivered,
// so restarts lose no lock and need no grace period. A front end records in the state that it is
// about to notify a client, because a lock may only be taken back from a client that was certainly
// not told. A lock client is one boot of a machine, by NSM's state numbers. A later boot ends it
// only if the machine itself reports a restart, since two machines behind one address may have the
// same name.
//
// # Repeated calls
//
// The duplicate-request cache is replicated, and its key is the whole operation (duplicates.go):
// address, the caller's name, transaction id, credentials and arguments, but not the port, which
// may change during a fail-over. It keeps failures too. One machine alone cannot evict others'
// answers; several together can. Two generations for each machine, of which the older is dropped as
// a whole, are much cheaper than a queue with an index.
//
// A front end says on which connection a change arrived, and how many answers the state had given
// before (arrival.go). So the state refuses a change that a frozen or disconnected front end
// delivers after its answer was forgotten, and tells a repeated call from one of a program that
// reuses its transaction ids. These are positions, not times: they need no agreement on clocks.
package fsstate
