package verdict

import (
	"fmt"
	"slices"

	"bfsd/internal/base/terminal"
	"bfsd/replica/observe"
)

// State is the condition of one replica. Only a Good one counts.
type State string

// The states.
const (
	Good         State = "good"
	Down         State = "down"
	Foreign      State = "foreign"    // another cluster or replica answers at its address
	Unresolved   State = "unresolved" // the name service fails, so it could not be asked
	Outside      State = "outside"    // of the epoch
	Starting     State = "starting"
	Hung         State = "hung" // its disk or its event loop
	CutOff       State = "cut off"
	Differs      State = "differs"      // its root is not that of the others
	Suspected    State = "suspected"    // by more than f replicas
	Contradicted State = "contradicted" // a gateway has got wrong replies from it
	InDoubt      State = "in doubt"
	Fetching     State = "fetching"
	Lagging      State = "lagging"
	Starved      State = "starved" // it lags, and receives less than users write
	Muted        State = "muted"
	ChangingView State = "changing view"

	OtherBeginning State = "other beginning" // it has told more than f replicas that its store is of another history
)

// Replica is the verdict on one replica.
type Replica struct {
	State State  `json:"state"`
	Why   string `json:"why,omitempty"` // it does not count; follows "replica 2 "
}

// Is reports whether the replica is in one of these states.
func (r Replica) Is(states ...State) bool { return slices.Contains(states, r.State) }

func because(state State, format string, args ...any) Replica {
	return Replica{state, fmt.Sprintf(format, args...)}
}

// A busy replica may be so many batches behind.
const (
	ownLagMax  = 64  // by its own account
	seenLagMax = 256 // by the others' statuses, which are from slightly different moments
)

// Own is the part of Judge that needs only the replica's own status.
func Own(s *observe.Status, epoch uint64, f int) Replica {
	switch {
	case s == nil:
		return because(Down, "does not answer")
	case s.OutsideOf(epoch) != "":
		return outside(s, epoch)
	case s.Rejoin.How.Starting():
		return because(Starting, "%v", s.Rejoin)
	case s.Stall.DiskHangs():
		return because(Hung, "hangs: its disk has not finished a write for %d s", s.Stall.DiskMs/1000)
	case s.Stall.Hangs():
		return because(Hung, "hangs: its event loop has not run for %d s", s.Stall.LoopMs/1000)
	case s.Peers < 2*f:
		return because(CutOff, "has connections to %s, and needs %d", terminal.Count(s.Peers, "other replica"), 2*f)
	case s.InDoubt:
		return because(InDoubt, "does not vote yet, because it may have forgotten what it said")
	case s.Fetching:
		return because(Fetching, "fetches the state")
	case lag(s.Rejoin.Executed, s.Rejoin.Target) > ownLagMax:
		return because(Lagging, "is %s behind", terminal.Count(s.Rejoin.Target-s.Rejoin.Executed, "batch"))
	case s.Rejoin.Pace.Lags():
		return because(Lagging, "is at least %d s behind", s.Rejoin.Pace.BehindMs/1000)
	case s.Muted:
		return because(Muted, "holds back its replies for a moment, because it may have granted read leases before its start")
	case !s.Active:
		return because(ChangingView, "waits for view %d to begin", s.View)
	}
	return Replica{State: Good}
}

func lag(own, others uint64) uint64 { return others - min(own, others) }

func outside(s *observe.Status, epoch uint64) Replica {
	switch s.OutsideOf(epoch) {
	case observe.OutsideJoining:
		return because(Outside, "is a newcomer, and does not vote yet")
	case observe.OutsideRetired:
		return because(Outside, "is retired: it has no key for epoch %d", s.EpochNumber())
	case observe.OutsideBehind:
		return because(Outside, "is still in epoch %d", s.EpochNumber())
	default:
		return because(Outside, "claims epoch %d, for which this machine has no proof", s.EpochNumber())
	}
}

// Ready judges a replica by its own status. It needs no goal: the replica learns over its links how
// far the others are, and reports a lag in Rejoin.
func Ready(s observe.Status, f int) error { return Own(&s, s.EpochNumber(), f).CaughtUp(&s, 0) }

// CaughtUp fails unless the replica counts, knows of no lag, and has committed batch goal. The
// verdict alone allows a short lag, which a caller that can wait should not accept.
func (r Replica) CaughtUp(s *observe.Status, goal uint64) error {
	switch {
	case s.Rejoin.How != observe.RejoinNone && !r.Is(Outside, Hung, Starved):
		return fmt.Errorf("replica %d %v", s.ID, s.Rejoin)
	case r.Is(Suspected):
		return fmt.Errorf("replica %d %s; after a repair that can last 15 minutes or more: see docs/monitoring.md", s.ID, r.Why)
	case r.Is(Contradicted):
		return fmt.Errorf("replica %d %s; that gateway may be the faulty one: bfsd doctor has advice", s.ID, r.Why)
	case !r.Is(Good):
		return fmt.Errorf("replica %d %s", s.ID, r.Why)
	case s.Committed < goal:
		return fmt.Errorf("replica %d has committed batch %d, the group had committed %d", s.ID, s.Committed, goal)
	}
	return nil
}

// OpenDoor is the danger of a replica whose export policy has no restrictions.
const OpenDoor = "anybody who reaches its NFS address can read and change files, as any user"
