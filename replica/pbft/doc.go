// Package pbft is PBFT with MACs (Castro & Liskov, "Practical Byzantine Fault Tolerance and
// Proactive Recovery", TOCS 20(4), 2002, §4 to §6) as a pure state machine. Core.Step takes one
// event and appends effects; the same events give the same effects, byte for byte. The package has
// no goroutines, channels, clocks, randomness, IO or map iteration: the replica's driver and the
// simulator supply those.
//
// It knows views, sequence numbers, quorums and clients' slots, but no file systems, links, disks
// or keys. It accepts only auth.Verified messages, and operations and results are bytes.
//
// Start reading at event.go and effect.go, the contract with the driver, then core.go, then the
// normal case in the order of a request's life: request.go, pending.go, normal.go, slot.go,
// execute.go, checkpoint.go. The rest repairs: status.go and needs.go (retransmission),
// viewchange.go, newview.go, transfer.go, restart.go, rejoin.go. PROTOCOL.md maps the paper to
// functions, and has the differences and the invariants that check.go tests.
//
// The core decides what a replica may vote for. Package internal/pacemaker decides when it gives up
// on a primary: it reads facts.go, and acts only through advice.go.
//
// # Reasons
//
// There are two clocks. The core's clock is monotonic, so setting a machine's clock starts no view
// change. A batch's agreed time comes from the time of day.
//
// A primary proposes only what the others can accept. Requests that a client may have kept from
// them wait until 2f+1 replicas have them (assure.go), and a proposal that too few can accept ends
// its view at once (pacemaker/refuse.go). The alternative, to turn such a proposal into a null request within
// its view, needs a second ballot for each number; clients' signatures would cost two thirds of the
// throughput.
//
// A replica may restore from any checkpoint that a peer has taken, stable or not. If f replicas are
// down and f more have lost their state, the remaining f+1 cannot make a checkpoint stable before
// somebody restores from it.
//
// A replica that has forgotten something does not vote until the others have a checkpoint beyond
// everything that it can have said (rejoin.go, with the proof). An empty store counts as forgotten
// unless 2f other replicas confirm that this replica never had a store before, and they overrule
// nobody who has data (vouchers.go). So there is no flag that an operator could set wrongly.
//
// With durability "disk", a primary proposes before it has recorded the batch (early.go) and leaves
// its view after a restart. Votes leave before they are durable (lazy.go), so an operation waits for
// one sync.
package pbft
