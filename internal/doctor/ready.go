package doctor

import (
	"fmt"

	"bfsd/internal/verdict"
	"bfsd/replica/observe"
)

// Judge returns the verdict on the answers of an epoch's replicas.
func Judge(epoch uint64, answers []Replica) verdict.Verdict {
	statuses := make([]*observe.Status, len(answers))
	for i := range answers {
		if answers[i].Error == "" {
			statuses[i] = &answers[i].Status
		}
	}
	return verdict.Judge(epoch, statuses)
}

// Unready says what is missing before it is safe to restart another replica: the group serves, and
// the wanted replicas count and have committed batch goal.
func (s Report) Unready(wanted []uint32, goal uint64) (missing []string) {
	for _, id := range wanted {
		if int64(id) >= int64(len(s.Replicas)) {
			missing = append(missing, fmt.Sprintf("replica %d is planned, and does not vote yet", id))
		} else if err := s.Replicas[id].CaughtUp(s.Verdict.Replicas[id], goal); err != nil {
			missing = append(missing, err.Error())
		}
	}
	if len(missing) == 0 && (!s.Verdict.Serves() || s.Verdict.Spare == 0 && len(wanted) >= len(s.Replicas)) {
		missing = s.Verdict.Reasons()
	}
	if s.Change != nil && s.Change.Ordered {
		missing = append(missing, s.changeText())
	}
	return missing
}

// Ready judges a replica by its own status, with the rule of Unready. It needs no goal: the replica
// learns over its links how far the others are, and reports a lag in Rejoin.
func Ready(s observe.Status, f int) error {
	r := Replica{Status: s}
	return r.CaughtUp(verdict.Own(&s, s.EpochNumber(), f), 0)
}

// CaughtUp fails unless the replica counts, knows of no lag, and has committed batch goal. The
// verdict alone allows a short lag, which a caller that can wait should not accept.
func (r *Replica) CaughtUp(v verdict.Replica, goal uint64) error {
	switch {
	case v.Is(verdict.Down):
		return fmt.Errorf("replica %d %s: %s", r.ID, v.Why, r.Error)
	case r.Rejoin.How != observe.RejoinNone && !v.Is(verdict.Outside):
		return fmt.Errorf("replica %d %v", r.ID, r.Rejoin)
	case v.Is(verdict.Suspected):
		return fmt.Errorf("replica %d %s; after a repair that can last 15 minutes or more: see docs/monitoring.md", r.ID, v.Why)
	case v.Is(verdict.Contradicted):
		return fmt.Errorf("replica %d %s; that gateway may be the faulty one: bfsd doctor has advice", r.ID, v.Why)
	case !v.Is(verdict.Good):
		return fmt.Errorf("replica %d %s", r.ID, v.Why)
	case r.Committed < goal:
		return fmt.Errorf("replica %d has committed batch %d, the group had committed %d", r.ID, r.Committed, goal)
	}
	return nil
}
