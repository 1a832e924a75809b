package doctor

import (
	"fmt"
	"slices"

	"bfsd/internal/cluster/verdict"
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
		if v.Replicas[i].Is(verdict.Down) {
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
	if v.Is(verdict.Down) && r.failure != unnamed && r.failure != silent { // the other reasons say all
		return fmt.Errorf("replica %d %s: %s", r.ID, v.Why, r.Error)
	}
	return v.CaughtUp(&r.Status, goal)
}

// Vouch reports whether something holds for the answers of more replicas than may lie.
func (s Report) Vouch(holds func(*Replica) bool) bool {
	return len(s.where(holds)) > (len(s.Replicas)-1)/3
}

// Revoked reports whether a correct replica says that an operator has removed a client.
func (s Report) Revoked(client uint32) bool {
	return s.Vouch(func(r *Replica) bool { return r.Clients != nil && slices.Contains(r.Clients.Removed, client) })
}

// Level returns the highest feature level that a correct replica has in force; 0 if too few answer.
func (s Report) Level() (level uint32) {
	for _, claim := range s.Replicas {
		reached := func(r *Replica) bool {
			return r.FeatureLevel != nil && r.FeatureLevel.InForce >= claim.FeatureLevel.InForce
		}
		if claim.FeatureLevel != nil && s.Vouch(reached) {
			level = max(level, claim.FeatureLevel.InForce)
		}
	}
	return level
}
