// Package workload runs and verifies the workloads of bfsd bench and bench/andrew on a FileSystem.
// It knows no servers, faults or reports.
//
// A Spec determines every name and byte that a run writes, so Verify needs nothing from Run, and
// may use another client or process.
//
// Start with workload.go, which lists the workloads (andrew.go, postmark.go, sequential.go,
// largecopy.go, cold.go, everyday.go, sqlite.go, writers.go), then Run in phases.go.
package workload
