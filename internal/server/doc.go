// Package server runs a replica, a gateway or the unreplicated baseline, from its first listener to
// its shutdown. It knows no flags or signals, and prints nothing. Its callers choose the
// network and the clock, so a test runs a whole cluster in one process under simulated time
// (cluster_test.go).
//
// Start reading at replica.go, or at gateway.go. Both start NFS through frontend.go. The replicated
// state has no clock or disk, so each replica also works for it in the background, as a client of
// the group: it votes for its cluster.toml (settings.go) and for the space on its disk (room.go),
// and asks for scheduled work (upkeep.go). recover.go decides when it restarts.
//
// When the replicas change, one process goes through all epochs (epochs.go). It may begin as a
// newcomer (newcomer.go), agrees to each plan with a new key (offer.go), and may end retired.
package server
