// Package client invokes operations on the group of replicas. It authenticates and sends a request,
// collects a quorum of matching replies, and retransmits until there is one (TOCS §4.2, §5). NFS
// front ends call Call (internal/client/fsclient).
//
// No single replica is trusted: a result needs 2f+1 replicas that vouch for its digest, a new view
// f+1. Of a large result, one replica, the replier, sends the bytes, and the others the digest. Two
// examples, with the replicas 0 (the primary), 1, 2 and 3, of which one may be faulty:
//
// A WRITE of 1 MiB:
//
//	bulk.go    it waits until the links have room for it
//	client.go  it takes a slot, one of its request streams, which gives it a number
//	send.go    it gets a MAC for each replica
//	carry.go   client ── CARRY ──▶ 2, the carrier ── REQUEST ──▶ 0, 1, 3
//	pbft       0 proposes its digest once three replicas have it; all agree on its place, and execute it
//	votes.go   client ◀── REPLY ── 0, 1, 2, 3: three that match are enough, if one has the result
//
// A smaller one (Config.LargeRequest) goes to the primary alone, which passes it on in its
// proposal; a few go to all, as samples (package sample). Only large ones have a carrier, if
// possible another replica than the primary. One that is late is avoided for a while.
//
// The client sends any request that lacks a quorum of replies to all replicas, and asks each for
// the result. It waits at least half of Config.RequestTimeout if only the primary has the request,
// otherwise all of it, and longer while earlier calls get their results (backlog.go).
// A broken link or a changed vote ends that wait. It repeats the request, ever
// more rarely, until the caller's context ends. From the first timeout on, reads are ordered, or
// fail if they must not be, unless they wait for disks (slowread.go). The replicas replace a primary
// that leaves a request waiting (package pbft). A silent primary gets none alone until it answers.
// Of a large request the client repeats only the digest, if all replicas know RETRY (retry.go).
//
// A read of a large file, to which replica 1, the replier, answers wrongly:
//
//	send.go    client ── REQUEST, 1 sends the result ──▶ 0, 1, 2, 3
//	votes.go   client ◀── digest d ── 0, 2, 3: they agree; ◀── another result ── 1: it is outvoted
//	result.go  client ── REQUEST, 2 sends the result ──▶ 2
//	           client ◀── the result with digest d ── 2
//
// Nothing is ordered for that. If 2 fails, too, all are asked. A replier that sends nothing costs a
// short wait more. Neither is chosen as replier for a while (package peers), but both still get
// requests, and their votes count. Stats counts wrong answers; the client excludes no replica for
// them. Answers may also differ because the file is changing: then the client reads again, or has
// the read ordered.
//
// The package does not know the meaning of operations or the network: it gets a function to send
// frames, and received ones are passed to Receive. Dial connects it by TLS links.
//
// When the replicas change, the client drops all that the old ones have said, and repeats its open
// calls (membership.go). One made by Dial learns of that by itself (dialer.go).
//
// Client.Barrier ends changes that were given up (barrier.go). A client with more slots than the
// replicas is told their number, and uses no more (slotlimit.go). A call may follow another one that
// is still in flight (chain.go).
//
// Start reading at Client.Call (client.go). call.go is the life of one call: its plan says what the
// call does about whatever it lacks.
//
// # Reasons
//
// A client learns its request numbers from the replicas (numbers.go). Numbers follow the clock, as
// in the paper, and replicas execute only numbers larger than before. A client asks for its last
// number before its first call, so a wrong clock costs nothing.
//
// Large requests in flight are limited to the bandwidth-delay product (bulk.go), as in BBR. Without
// the limit they reach replicas at different times, and replicas ask each other for data that is
// about to arrive: for 400 MiB written, 200 to 1,000 MB instead of 40 to 160 MB. That saves a fifth
// of the time; on a machine that is busy with computations it costs a tenth.
//
// Large requests leave a client's host once (carry.go, replica/pbft/carry.go). One of the near
// replicas, another each time, passes each on to the others. The request's MACs make that safe;
// replica/pbft/PROTOCOL.md says why faulty carriers cost only time.
package client
