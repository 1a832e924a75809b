// Package limits holds the limits on what users of a default cluster notice: how long a fault
// delays them, and how many calls to the replicas their work costs. Its tests run in simulated
// time, where both are exact. The tests with real processes, in package e2e, check results only.
package limits
