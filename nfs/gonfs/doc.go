// Package gonfs is a second NFS front end for comparison: github.com/willscott/go-nfs on any
// nfs.Backend. On an unreplicated backend it is plain NFS as other Go programs serve it; on a
// replicated one it shows what package nfs gains.
//
// Start with [Server] in server.go. Package rpc receives the calls, go-nfs serves them, and its
// handler (handler.go) gives it a file system (files.go) whose paths start from file handles
// (paths.go).
//
// # Identity
//
// go-nfs passes no credentials to a file system. Every operation runs as root. So every user of a
// machine may do all that its exports allow, new files belong to root, ACCESS grants all requests,
// and mode bits are enforced only by the client's kernel. Use it for a benchmark, a trusted network
// or a single user. Calls that an rpc.Guard confines to one user are denied.
//
// # Limitations of go-nfs
//
// As of v0.0.4, seen through this package:
//
//   - It serves one call at a time per connection, and a Linux mount is one connection: a slow call
//     delays all others.
//   - A call is several operations (see TestOperationsPerCall: 1 for GETATTR, 2 for LOOKUP, READ
//     and WRITE, 3 to 5 to create something). So it is not atomic, and on replicas it takes as many
//     rounds. Two concurrent GUARDED creations of one name may both succeed; of two MKDIRs only one
//     does.
//   - A call retransmitted after a reconnection is executed again, as no duplicate request cache
//     spans several operations. A repeated REMOVE may find nothing.
//   - EXCLUSIVE creation returns NFS3ERR_NOTSUPP; Linux falls back to GUARDED. go-nfs decodes
//     LINK's arguments as SYMLINK's, reports success for character devices that it does not create,
//     and drops set-id and sticky bits. This package refuses all of these with NFS3ERR_NOTSUPP,
//     which Linux shows as "Unknown error 524".
//   - Most failures become NFS3ERR_ACCES or NFS3ERR_IO. Removing a directory that is not empty is
//     an input/output error to the user, as is ENAMETOOLONG in many places.
//   - atime and ctime are reported as mtime, and setting one of atime and mtime sets the other to
//     the old mtime. So other clients may miss a change of mode or owner until their caches expire.
//   - Every listing reads the whole directory and shows it as of then. Continuing a listing returns
//     NFS3ERR_BAD_COOKIE if the directory has changed and the listing was dropped, because 16 newer
//     ones were begun on the connection, or if it continues on another connection.
//   - FSINFO announces transfers of 1 GiB, and PATHCONF 1 link per file. MOUNT serves NULL, MNT and
//     UMNT only.
//   - There are no locks (NLM).
//
// go-nfs also maps handles to paths, so that a rename makes its own handles stale. It runs behind
// the server of package rpc because it allocates whatever a length field says, does not reassemble
// fragments, and does not recover from panics.
package gonfs
