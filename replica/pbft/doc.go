// Package pbft is PBFT with MACs (Castro & Liskov, "Practical Byzantine Fault Tolerance and Proactive Recovery", TOCS
// 20(4), 2002, §4 to §6) as a pure state machine. Core.Step takes one event and appends effects; the same events give
// the same effects, byte for byte. The package has no goroutines, channels, clocks, randomness, IO or map iteration:
// the replica's driver and the simulator supply those.
//
// It knows views, sequence numbers, quorums and clients' slots, but no file systems, links, disks or keys. It accepts
// only auth.Verified messages, and operations and results are bytes.
//
// Start reading at event.go and effect.go, the contract with the driver, then core.go, then the normal case in the
// order of a request's life: request.go, pending.go, normal.go, slot.go, execute.go, checkpoint.go. The rest repairs: status.go and
// contents.go (retransmission), viewchange.go, newview.go, timers.go, transfer.go, refuse.go, restart.go, rejoin.go.
// PROTOCOL.md describes the protocol, its differences from the paper, and the invariants that check.go tests.
package pbft
