// Command null measures the cost of agreement with operations that do nothing (the micro-benchmarks of TOCS §8.1). It
// measures latency, the throughput of many clients and processor time per operation, for groups of several sizes and
// for an unreplicated server over the same links. It also measures the benefit of each optimisation, by switching it
// off, the outage after the primary's death, and the cost of checkpoints. README.md explains the figures.
//
// Every replica is a separate process that runs replica.Node with the keys, cluster.toml and TLS links of production;
// only the service differs (service.go). All clients share one process. The program starts these processes by running
// itself in another role (role.go).
//
// Start reading at main.go. plan.go lists the measurements in order, bench.go executes them, group.go starts a group's
// processes in the network of network.go, load.go makes and measures the calls, and summary.go and table.go report
// the results.
package main
