// Package nfsclient is an NFS version 3 and MOUNT version 3 client for tests and benchmarks (RFC 1813). It has no caches: every
// method makes just the calls it names. Goroutines may share a connection, which exercises a server's pipelining. It neither
// retries nor reconnects.
//
// Start with Dial, Mount and the typed methods. ReadFile, WriteFile, ReadDirAll and Walk build on those.
package nfsclient
