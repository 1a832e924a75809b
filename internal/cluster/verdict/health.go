package verdict

import (
	"fmt"
	"slices"
	"strings"

	"bfsd/internal/base/terminal"
)

// Condition is the health of a cluster in one word.
type Condition string

// The conditions.
const (
	Healthy  Condition = "good"
	Degraded Condition = "degraded" // it serves, but has lost a replica or a gateway, or lacks space
	Paused   Condition = "paused"   // calls wait, for reasons that normally pass by themselves
	Stopped  Condition = "stopped"
	Unknown  Condition = "unknown" // to the machine that asks
)

// Health is the headline of bfsd status, bfsd doctor and the status page. It is for people: whether
// a replica may be stopped follows from the Verdict alone, so a full file system or a gateway that
// is off delays no upgrade.
type Health struct {
	State   Condition `json:"state"`
	Summary string    `json:"summary"`           // how many replicas work, and what follows from that
	Reasons []string  `json:"reasons,omitempty"` // why it is not Healthy
}

// Circumstances are what Health needs besides the verdict on the replicas.
type Circumstances struct {
	Stale       bool     // the replicas have changed, and the machine that asks cannot follow
	PrimaryLost bool     // the other replicas get no proposals from it
	Full        bool     // writes or new files fail for lack of space
	NearlyFull  bool     // large files may fail already
	Gateways    []string // the names of those whose mounts hang
}

// Health sums up the state of the cluster.
func (v *Verdict) Health(c Circumstances) Health {
	if c.Stale {
		return Health{State: Unknown, Summary: "the replicas have changed, and this machine cannot follow"}
	}
	h := Health{Summary: v.summary(), Reasons: v.Reasons()}
	if c.PrimaryLost && v.Serves() {
		h.Reasons = append(h.Reasons, v.succession())
	}
	if c.Full {
		h.Reasons = append(h.Reasons, "the file system is full, so writes fail")
	} else if c.NearlyFull {
		h.Reasons = append(h.Reasons, "the file system is nearly full")
	}
	for _, name := range c.Gateways {
		h.Reasons = append(h.Reasons, fmt.Sprintf("gateway %s does not reach the replicas, so its mounts hang", terminal.Quote(name)))
	}
	switch {
	case len(h.Reasons) == 0:
		h.State = Healthy
	case v.Serves():
		h.State = Degraded
	case v.Unknown():
		h.State = Unknown
	case v.Paused():
		h.State = Paused
	default:
		h.State = Stopped
	}
	return h
}

func (v *Verdict) summary() string {
	work := fmt.Sprintf("%d of %d replicas work", v.Working, len(v.Replicas))
	switch {
	case !v.Serves():
		return fmt.Sprintf("%s, %d are needed: %s", work, v.quorum(), v.Standstill())
	case v.Working == v.quorum():
		return work + ", as many as are needed"
	}
	return work + ", " + v.Margin()
}

// Margin says how many more replicas may fail without interrupting service.
func (v *Verdict) Margin() string {
	switch {
	case v.Unknown():
		return "others unknown because look-ups of their names fail"
	case v.Spare < 0 && v.QuorumOf(Good):
		return "but calls wait"
	case v.Spare < 0:
		return fmt.Sprintf("%d more needed", -v.Spare)
	case v.Spare == 0:
		return "none of them may fail"
	default:
		return fmt.Sprintf("%d more may fail", v.Spare)
	}
}

// succession says who replaces a lost primary, in a group that serves. Replicas change the view only
// while a request waits, and pass over those that cannot begin one.
func (v *Verdict) succession() string {
	n := len(v.Replicas)
	primary := int(v.View % uint64(n))
	inTurn := slices.Concat(v.Replicas[primary+1:], v.Replicas[:primary])
	next := primary + 1 + slices.IndexFunc(inTurn, func(r Replica) bool { return r.Is(Good) })
	return fmt.Sprintf("replica %d takes over as the primary at the next write, after a short pause", next%n)
}

// String returns the headline, in full sentences.
func (h Health) String() string {
	sentences := slices.Concat([]string{string(h.State) + ": " + h.Summary}, h.Reasons)
	for i, s := range sentences {
		sentences[i] = strings.ToUpper(s[:1]) + s[1:] + "."
	}
	return strings.Join(sentences, " ")
}
