// Package invariant numbers the invariants that replica/pbft/PROTOCOL.md states, so that each check names the one that it
// guards. The core checks those that concern one replica (pbft/check.go), and the simulator all others.
package invariant

import "fmt"

// Number is an invariant's number in PROTOCOL.md.
type Number int

// The invariants.
const (
	AboveStart Number = iota + 1
	OneVote
	Reported
	Logged
	Contents
	Prepared
	Inherited
	OneHistory
	Once
	Tentative
	Checkpoints
	FinalReplies
	ReadFloor
	Standing
	Linearizable
	RequestNumbers
	Assured
	Asked
	Bounded
	Expiring
	TimerRuns
	Blameless
	WithinEpoch
	SealedEnd
	SealedSilent
	Linked
	Separate
	HandedOver
	OwnVotes
	Cookies
	Watched
	Rejoining
	OneOrigin // the tests of replica check it, because the simulator has no links
)

// Broken describes a violation.
func (n Number) Broken(format string, args ...any) error {
	return fmt.Errorf("invariant %d: %s", n, fmt.Sprintf(format, args...))
}
