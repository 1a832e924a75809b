// Package limits holds the limits on what users of a default cluster notice: how long a fault
// delays them, how many calls to the replicas their work costs, and what the work of other machines
// costs them. Its tests run in simulated time, where a busy machine changes none of these. The tests
// with real processes, in package e2e, check results only.
package limits
