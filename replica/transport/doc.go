// Package transport carries frames between the principals of one cluster, over mutually
// authenticated TLS 1.3 links with keys pinned from cluster.toml, or within one process (Join). A
// frame is a string of bytes; package wire knows its meaning. Delivery is best effort: a broken
// link or a full queue loses frames. But the sender of each frame is authentic, and frames on one
// link keep their order.
//
// Sending never blocks: each peer has a bounded queue and its own writer, so a slow or faulty peer
// cannot delay others. Handlers run on the link's reader goroutine, so frames of different peers
// are decoded and verified in parallel, and backpressure from a slow receiver affects only its
// senders.
//
// Clients dial all replicas; between two replicas the one with the higher number dials. Replies use
// the same link. Links are replaced now and then for new session keys (renew.go); the first frames
// on a new link may overtake the last ones on the old.
//
// A transport serves one epoch (epoch.go). A Port keeps the listener from one to the next, and
// anybody may ask there for the chain of epochs (chain.go).
//
// Start reading at Transport; link.go has the life of a connection, tls.go decides who may connect.
//
// # Versions
//
// Links agree on a protocol version by ALPN (version.go). A change on the wire raises the newest
// version, and the oldest follows a release later.
package transport
