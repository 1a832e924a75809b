// Package world is the cluster for tests that run in one process. Its replicas and gateways are
// those that bfsd ships (internal/server). Only what lies beneath them is made up: the network
// (simnet), the disks of the stores (crashdisk) and the clock. Keys and chains are real files.
//
// Without options it is a user's cluster, on machines as unkind as real ones (hardware.go). It has
// no faults unless a test causes them, as those of internal/test/worlds do.
//
// Time comes from testing/synctest: it passes only while all goroutines wait. So processors are
// infinitely fast, a timeout costs nothing, and a busy machine makes no call late. The alternative,
// a clock that every package is given, would not reach Pebble and crypto/tls. There is one
// condition: nobody may wait for a mutex whose holder waits for time to pass. Time would stand
// still, and the test ends with all stacks. Therefore some locks of the product are channels.
//
// Start reading at Options.
package world
