// Package sim runs whole clusters over a simulated network, disk and clock, all driven by one seed: the same seed gives the
// same run, event for event. It looks for faults that tests of parts cannot show: diverging histories, votes forgotten in a
// crash, a cluster without progress.
//
// Replicas and clients are those that ship: replica.Driver with the protocol core, the state transfer of package transfer,
// and package client. Their calls and transfers run as coroutines. Only what lies beneath is simulated (machine.go,
// usertime.go).
// internal/test/worlds also runs the real links, stores and outboxes, for a twentieth of the seeds in the same time; its seeds do not
// repeat every step.
//
// A run has a safety phase and a liveness phase. The safety phase is one of two kinds. In a storm everything may go
// wrong at once: messages are lost, repeated, reordered, late; replicas crash and lose unsynced data, pause, are cut
// off. In a row of episodes (episodes.go) one fault follows another in a working network, and after each one service
// must return within a stated time (patience.go). In both, up to f replicas are traitors, that is, Byzantine
// (traitor.go), and some clients may be faulty (rogue.go). Then all faults but f end: all pending operations must
// complete, and all correct replicas must reach the same state. The seed also decides which kinds of fault a run has,
// and every size and delay (plan.go): a fault that is always present hides others.
//
// On request a run is a siege instead (siege.go): faulty replicas and clients choose victims in a group that is otherwise well, and react
// to them. Each call of a correct client then has a bound.
//
// In some rows of episodes the traitors recover and others take their place (moving.go). In blameless runs nobody is faulty, and
// no timer may end a view (blameless.go).
//
// With the key-value store, a third of the storms and rows of episodes also change the replicas (epochs.go).
//
// The checkers test the numbered invariants of PROTOCOL.md. After each event a core checks itself. The rest (steps.go, checker.go,
// promises.go, reads.go, leasecheck.go, kvcheck.go) observe replicas and clients from outside, and share no code with the protocol.
// A run also fails if its views change too fast, or if it takes too many events (runaway.go).
//
// The package knows no file system: a Scenario has the service and the clients' operations. KV is a small one; `bfsd
// sim` adds the file system.
//
// Start reading at run.go, then world.go, node.go and user.go.
package sim
