// Package wire defines the protocol's messages and their single encoding: a kind byte, then a
// msgpack array (structs are arrays, there are no maps).
//
// It serves all senders and receivers: the protocol core, authentication, links, clients, the
// simulator. It has no behaviour: package pbft gives messages their meaning, package auth checks
// their origin.
//
// Bytes are checked as received, never re-encoded for checking: a decoded request keeps its body, a
// decoded signed message keeps its content, and digests and signatures are computed over those.
// Decode trusts no input: it bounds depth, lengths and counts before it allocates, and must consume
// every byte.
//
// Start reading at message.go (the kinds and the limits), then normal.go.
//
// # Digests of pages
//
// Bulk data are hashed once (internal/server/fsservice/paged.go follows a WRITE from the front end to the
// page). The digest of a request or result that ends in whole pages is built from the digests that
// the state's tree has of these pages. A replica that has verified a WRITE need not hash it again
// for the checkpoint, and three of four replicas neither assemble nor hash a READ. The front end
// labels the pages; wrong labels only cost their sender the advantage.
//
// Pages are hashed in pairs on amd64 (replica/wire/pagehash), which takes half the time. This is
// the product's only assembly: the standard library hashes one message at a time, and other Go
// libraries need AVX-512 and sixteen goroutines, or messages of 64 bytes. It handles no secrets,
// and a test compares it with crypto/sha256. The build tag purego leaves it out.
package wire
