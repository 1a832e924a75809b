// Package simnet is a network in memory, for tests in simulated time (testing/synctest). It knows
// nothing of what runs on it. Start reading at [Network].
//
// # What is modelled
//
// Connections behave like TCP: what is sent arrives in order or not at all, a writer waits when too
// much is on its way, and nobody learns that a line is cut. Bytes pass the sender's uplink, the
// [Line] and the receiver's downlink, each at its rate, and then take the line's delay.
//
// A line can lose every nth packet. The reader and the cumulative acknowledgement then stand still
// for a round trip and the line's queue, while the packets behind the lost one are delivered.
//
// TestTheModelMatchesRealLinks compares a thin, a long and a lossy line with Linux's TCP.
//
// # What is not
//
//   - Congestion control. A connection has its full rate at once, and a loss costs only the second
//     copy. Real TCP needs some round trips to start, and is far slower on a line that is both long
//     and lossy.
//   - Queues that overflow. A real thin link loses packets by itself; here a test must set
//     Line.LoseEvery. Second copies are never lost, and no loss needs a retransmission timeout.
//   - Fairness. A link serves bytes in the order in which they were written, so a small message
//     waits for all that other connections have written: up to 256 KiB each, or Line.Queue.
//   - Headers and acknowledgements. They take no bandwidth, where real headers take 4 %. A sender
//     knows of an arrival at once, even if the line back is cut.
//   - The window on a way without any rate. It stays at 256 KiB, so give long lines a rate.
//
// [Network.Set] sends what is under way again, at the line's new rate and without the machines'
// limits.
package simnet
