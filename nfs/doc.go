// Package nfs is the NFS server. It serves version 3 (RFC 1813) itself, and passes versions 4.1 and
// 4.2 to package nfs4. It turns each call into fsstate operations, has a Backend run them, and
// turns the results into the reply. Each operation is atomic, whether the backend is one file
// system behind a lock (Local) or a replicated group. Most calls of version 3 are one operation;
// ARCHITECTURE.md lists the others.
//
// The exported names of this package and of those below it may change in any release. Only
// package files is for other programs.
//
// NFS and MOUNT share one port, so a client needs no rpcbind. The lock protocols of version 3 share
// it too, but clients find them through rpcbind: see packages nlm, nsm and rpcbind. Calls on one
// connection run concurrently, within the limits of package rpc.
//
// The server knows XDR and file-system operations, but not whether or how they are replicated. For
// version 3 it keeps no lasting state about files: handles, verifiers and cookies mean the same on
// every server of a cluster. Start with Server and Backend, then call.go (the path of a call), then
// the proc_*.go files (the procedures).
//
// # Calls that wait
//
// A change never gets NFS3ERR_JUKEBOX. The client would retry with a new transaction id while the
// first call may still execute. Changes block as long as their connection lasts; reads are put off
// after 30 s.
package nfs
