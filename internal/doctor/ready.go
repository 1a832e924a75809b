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
	v := verdict.Judge(epoch, statuses)
	for i := range answers {
		if statuses[i] == nil {
			v.Replicas[i] = answers[i].explain(v.Replicas[i])
		}
	}
	return v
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

// CaughtUp is verdict.Replica.CaughtUp, with the reason if the replica has not answered.
func (r *Replica) CaughtUp(v verdict.Replica, goal uint64) error {
	if v.Is(verdict.Down) && r.failure != unnamed { // the other reasons include the error
		return fmt.Errorf("replica %d %s: %s", r.ID, v.Why, r.Error)
	}
	return v.CaughtUp(&r.Status, goal)
}
