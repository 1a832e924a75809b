package doctor

import (
	"cmp"
	"fmt"
	"slices"

	"bfsd/replica/observe"
)

// Committed is the highest batch that f+1 replicas have committed, so at least one correct one has; ok if 2f+1 answer.
func (s Report) Committed(f int) (seq uint64, ok bool) {
	var committed []uint64
	for _, r := range s.Replicas {
		if r.Up {
			committed = append(committed, r.Committed)
		}
	}
	if len(committed) < 2*f+1 {
		return 0, false
	}
	slices.SortFunc(committed, func(a, b uint64) int { return cmp.Compare(b, a) })
	return committed[f], true
}

// Unready says what the wanted replicas and the group lack before it is safe to restart another replica: all of these
// have committed batch goal, vote and reply, and a quorum is in one view.
func (s Report) Unready(wanted []uint32, goal uint64, f int) []string {
	missing := notReady(s.Replicas, wanted, goal, 2*f)
	if !inOneView(s.Replicas, 2*f+1) {
		missing = append(missing, "2f+1 replicas are not in one view yet: they are agreeing on a primary")
	}
	if s.Change != nil && s.Change.Ordered {
		missing = append(missing, s.changeText())
	}
	return missing
}

// inOneView reports whether a quorum is in the same active view. Restarting another replica before that would restart
// the view change, with longer timeouts each time.
func inOneView(all []Replica, quorum int) bool {
	in := map[uint64]int{}
	for _, r := range all {
		if r.Up && r.Active {
			in[r.View]++
		}
	}
	for _, count := range in {
		if count >= quorum {
			return true
		}
	}
	return false
}

// notReady describes what each wanted replica still lacks.
func notReady(all []Replica, wanted []uint32, goal uint64, links int) (missing []string) {
	for _, id := range wanted {
		if int64(id) >= int64(len(all)) {
			missing = append(missing, fmt.Sprintf("replica %d is planned, and does not vote yet", id))
		} else if lacks := all[id].lacks(goal, links); lacks != "" {
			missing = append(missing, fmt.Sprintf("replica %d %s", id, lacks))
		}
	}
	return missing
}

// Ready judges a replica by its own status, with the rule of Unready. It needs no goal: the replica
// learns over its links how far the others are, and reports a lag in Rejoin.
func Ready(s observe.Status, f int) error {
	r := Replica{Status: s, Up: true, Outside: s.OutsideOf(s.EpochNumber())}
	if lacks := r.lacks(0, 2*f); lacks != "" {
		return fmt.Errorf("replica %d %s", s.ID, lacks)
	}
	return nil
}

// lacks says why the group cannot rely on the replica yet; "" if it can.
func (r *Replica) lacks(goal uint64, links int) string {
	switch {
	case r.Outside != "":
		return r.outsideText()
	case r.Rejoin.How != observe.RejoinNone:
		return r.Rejoin.String()
	case !r.Up:
		return "does not answer: " + r.Error
	case r.Peers < links:
		return fmt.Sprintf("has links to %d others, of %d that it needs", r.Peers, links)
	case r.Fetching:
		return "fetches the state"
	case r.InDoubt:
		return "does not vote yet, because it may have forgotten what it said"
	case r.Muted:
		return "holds back its replies for a moment, because it may have granted read leases before its start"
	case !r.Active:
		return fmt.Sprintf("waits for view %d to begin", r.View)
	case r.Committed < goal:
		return fmt.Sprintf("has committed batch %d, the group had committed %d", r.Committed, goal)
	}
	return ""
}
