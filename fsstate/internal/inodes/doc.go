// Package inodes stores files: records, names and pages, their old versions in snapshots, and how
// much of them each user and directory has. A change to a file concerns all three, so they are one
// table.
//
// It owns the keys of inodes and layers, and those of the tags from layout.RemovedTag to QuotaTag.
// It keeps the quotas of directories through package accounts.
// It knows no front ends and no locks, and leaves it to package posix whether a change is allowed.
// Packages restore, diff and fsck build on it; layout.RestorePart has the keys that it leaves out.
//
// Start reading at view.go and table.go, then snapshots.go.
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
// for each way in (export/past.go, fsstate/pasthandle.go). A kernel shares its lookups among its
// users, and moves a directory to where it saw it last. The handle holds the depth below .snapshot,
// for which the generation has space; it would have none for a second inode number.
//
// The hidden directory always exists, and an operator can rename it. A client remembers a missing
// name, so the directory cannot appear later. A directory's owner may make a real entry with its
// name, but that alone is not enough: programs that look before they make a directory never ask.
//
// Work that nobody asks for is an operation (admin/upkeep.go, internal/server). The state has no
// timers, so each replica orders an Upkeep while a snapshot is due, a deleted one holds space, a
// restore runs, removed files age, or files are to be counted for quotas. Each does a bounded part,
// and nothing before its time.
package inodes
