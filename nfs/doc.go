// Package nfs is the NFS version 3 server. It turns each NFS call (RFC 1813) into exactly one
// fsstate operation, has a Backend run it, and turns the result into the reply. So every call is
// atomic, whether the backend is one file system behind a lock (Local) or a replicated group.
//
// NFS and MOUNT share one port, so a client needs no rpcbind. The lock protocols of version 3 share
// it too, but clients find them through rpcbind: see packages nlm, nsm and rpcbind. Calls on one
// connection run concurrently, within the limits of package rpc.
//
// The server knows XDR and file-system operations, but not whether or how they are replicated. It
// keeps no state about files: handles, verifiers and cookies mean the same on every server of a
// cluster. Start with Server and Backend, then call.go (the path of a call), then the proc_*.go
// files (the procedures).
//
// # Calls that wait
//
// A change never gets NFS3ERR_JUKEBOX. The client would retry with a new transaction id while the
// first call may still execute. Changes block as long as their connection lasts; reads are put off
// after 30 s.
package nfs
