// Package epoch has the rules by which a cluster changes its replicas: what an operator signs
// (change.go), how the replicated state gets from a plan to that change (ledger.go), and the signed
// links by which everybody follows (link.go, chain.go). README.md has the argument.
//
// It knows no network, disk or clock, and no service. A config.Cluster describes one epoch, so
// other packages need only the result of Chain.Cluster.
package epoch
