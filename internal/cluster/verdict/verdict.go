// Package verdict says which replicas count towards a quorum, and how many more may fail. Whatever
// tells an operator that a replica may be stopped, or stops one, asks Judge.
//
// A replica's word counts against itself alone. Against another it takes f+1, so at least one
// correct replica. The package does not know how statuses are fetched or shown.
// deploy/prometheus/alerts.yml repeats its rules for metrics.
package verdict

import (
	"cmp"
	"fmt"
	"slices"

	"bfsd/replica/observe"
)

// Verdict is the health of a group at one moment.
type Verdict struct {
	Replicas []Replica `json:"replicas"`
	Working  int       `json:"working"`          // replicas that are Good
	Spare    int       `json:"may_fail"`         // negative while the group does not serve
	Limits   []string  `json:"limits,omitempty"` // why Spare is lower than Working suggests

	View      uint64 `json:"-"` // the highest that a correct replica has reached
	Committed uint64 `json:"-"` // likewise
	Witnessed bool   `json:"-"` // more than f replicas have told these two, which are unknown otherwise
}

// Judge takes each replica's status, or nil if it has not answered.
func Judge(epoch uint64, statuses []*observe.Status) Verdict {
	g := group{f: (len(statuses) - 1) / 3, members: make([]*observe.Status, len(statuses))}
	v := Verdict{Replicas: make([]Replica, len(statuses))}
	for id, s := range statuses {
		v.Replicas[id] = Own(s, epoch, g.f)
		if toldOfOtherBeginning(statuses, id) > g.f {
			v.Replicas[id] = because(OtherBeginning, "has told the others that its store is of another beginning of this cluster")
		}
		if !v.Replicas[id].Is(Down, Outside, Starting, OtherBeginning) {
			g.members[id] = s
		}
	}
	v.View = g.reached(func(s *observe.Status) uint64 { return s.View })
	v.Committed = g.reached(func(s *observe.Status) uint64 { return s.Committed })
	v.Witnessed = g.others(-1, func(*observe.Status) bool { return true }) > g.f
	g.outage = g.lacksQuorum()
	var working []int
	for id, s := range g.members {
		if s == nil {
			continue
		}
		if g.outage {
			v.Replicas[id] = g.survivor(id, epoch)
		}
		if v.Replicas[id] = g.judge(id, v.Replicas[id], v.Committed); v.Replicas[id].Is(Good) {
			working = append(working, id)
		}
	}
	v.Working, v.Spare = len(working), len(working)-v.quorum()
	if v.Serves() {
		v.allowForLinks(g, working)
		v.allowForStalls(g)
	}
	return v
}

func (v *Verdict) quorum() int { return (len(v.Replicas)-1)/3*2 + 1 }

// Serves reports whether calls get results.
func (v *Verdict) Serves() bool { return v.Spare >= 0 }

// Standstill describes a group that does not serve. An accusation outlasts a repair, so a quorum
// that needs an accused replica may work.
func (v *Verdict) Standstill() string {
	if v.Unknown() {
		return "this machine cannot tell whether the file system works"
	}
	if !v.QuorumOf(Good) && v.QuorumOf(Good, Suspected, Contradicted) {
		return "the file system is unavailable, unless an accused replica works correctly now"
	}
	return "the file system is unavailable"
}

// Unknown reports that the replicas which could not be asked may complete a quorum.
func (v *Verdict) Unknown() bool { return !v.QuorumOf(Good) && v.QuorumOf(Good, Unresolved) }

// Paused reports that calls wait, but for reasons that normally pass by themselves.
func (v *Verdict) Paused() bool {
	return v.Working < v.quorum() && v.QuorumOf(Good, Lagging, Starved, Muted, ChangingView)
}

// QuorumOf reports whether 2f+1 replicas are in one of these states.
func (v *Verdict) QuorumOf(states ...State) bool {
	n := 0
	for _, r := range v.Replicas {
		if r.Is(states...) {
			n++
		}
	}
	return n >= v.quorum()
}

// Reasons says why fewer than f replicas may fail.
func (v *Verdict) Reasons() (reasons []string) {
	for id, r := range v.Replicas {
		if !r.Is(Good) {
			reasons = append(reasons, fmt.Sprintf("replica %d %s", id, r.Why))
		}
	}
	return append(reasons, v.Limits...)
}

// allowForLinks counts only one end of a missing link as spare, because the last 2f+1 replicas all
// need each other.
func (v *Verdict) allowForLinks(g group, working []int) {
	slices.SortStableFunc(working, func(a, b int) int { return cmp.Compare(g.members[b].Peers, g.members[a].Peers) })
	var meshed []int
	for _, id := range working {
		i := slices.IndexFunc(meshed, func(other int) bool {
			return LacksLink(g.members[id], other) || LacksLink(g.members[other], id)
		})
		if i < 0 {
			meshed = append(meshed, id)
			continue
		}
		v.Spare = max(v.Spare-1, 0)
		v.Limits = append(v.Limits, fmt.Sprintf("replicas %d and %d have no connection to each other", meshed[i], id))
	}
}

// allowForStalls covers faults without a known culprit: it takes a quorum to expose a liar.
func (v *Verdict) allowForStalls(g group) {
	stalled := g.gateways(func(w observe.Gateway) bool { return w.Stalled })
	if len(stalled) == 0 {
		return
	}
	v.Spare = 0
	if len(stalled) == len(g.gateways(func(observe.Gateway) bool { return true })) {
		v.Spare = -1
	}
	v.Limits = append(v.Limits, fmt.Sprintf("the calls of gateway %d get no result, although it reaches a quorum", stalled[0]))
}
