package membership

import (
	"cmp"
	"fmt"
	"slices"

	"bfsd/internal/admin/doctor"
	"bfsd/internal/base/terminal"
	"bfsd/internal/cluster/verdict"
	"bfsd/replica/auth"
	"bfsd/replica/config"
	"bfsd/replica/observe"
	"bfsd/replica/wire"
)

// survey judges a step by the replicas' statuses. A replica's word counts only about itself, where
// the operator can overrule it; anything else takes f+1.
type survey struct {
	now     *config.Cluster
	answers []doctor.Replica // of now
	next    group
	offers  []*auth.PublicKey // nil before the plan
	despite []uint32
}

// unfit says why a replica does not count as working in an epoch; "" if it does.
func unfit(answers []doctor.Replica, id int, in *config.Cluster) string {
	if err := answers[id].CaughtUp(doctor.Judge(in.Epoch.Number, answers).Replicas[id], 0); err != nil {
		return err.Error()
	}
	return ""
}

// faults says what, apart from the newcomers, forbids the change.
func (s *survey) faults() []string {
	faults := s.otherBeginnings()
	if len(faults) > 0 {
		return faults
	}
	var all []string
	for i := range s.next {
		if s.next[i].New {
			continue
		}
		if why := cmp.Or(unfit(s.answers, i, s.now), s.noOffer(i)); why != "" {
			all = append(all, why)
			if !s.excused(i) {
				faults = append(faults, fmt.Sprintf("%s (if that lasts, repair or replace it first, or add --despite %d)", why, i))
			}
		}
	}
	if working, quorum := len(s.next)-len(all), s.next.in(s.now).Quorum(); working < quorum {
		faults = slices.Insert(all, 0, fmt.Sprintf("only %d of the new group's %d replicas are ready, and it needs %d", working, len(s.next), quorum))
	}
	return append(faults, s.gatewaysLeftBehind()...)
}

// otherBeginnings also names a replica that leaves. A change erases keys that the first history needs.
func (s *survey) otherBeginnings() (faults []string) {
	for id, v := range doctor.Judge(s.now.Epoch.Number, s.answers).Replicas {
		if v.Is(verdict.OtherBeginning) && !s.excused(id) {
			faults = append(faults, fmt.Sprintf("replica %d %s, so its disk may hold the last copy of the files (read %s; if no files are missing, add --despite %[1]d)",
				id, v.Why, observe.BegunTwiceManual))
		}
	}
	return faults
}

// noOffer also waits for the plan in the replica's status, which only then judges the gateways.
func (s *survey) noOffer(id int) string {
	switch e := s.answers[id].Epoch; {
	case s.offers == nil:
		return ""
	case s.lacksKey(id, e):
		return fmt.Sprintf("replica %d lacks the key that was announced in its name, so its data are lost or its key is stolen", id)
	case s.offers[id] != nil && e != nil && e.Plan != nil:
		return ""
	case e != nil && e.NoOffer != "":
		return fmt.Sprintf("replica %d does not agree to the plan: %s", id, e.NoOffer)
	}
	return fmt.Sprintf("replica %d has not agreed to the plan yet", id)
}

// lacksKey reports whether the change would name a key that a member does not have. The offers must
// be older than the status.
func (s *survey) lacksKey(id int, e *observe.EpochStatus) bool {
	return s.offers[id] != nil && e != nil && !slices.Contains(e.Keys, s.offers[id].String())
}

// startedOver reports whether a newcomer has got another data directory since its offer. answers
// are those from the planned addresses.
func (s *survey) startedOver(answers []doctor.Replica) bool {
	return slices.ContainsFunc(s.next.newcomers(), func(id int) bool {
		a := &answers[id]
		return a.Joins() && a.Epoch.Joining.Admitted && s.lacksKey(id, a.Epoch)
	})
}

// gateways returns what the replicas say of each connected gateway, one entry for each replica.
func (s *survey) gateways() map[uint32][]observe.Gateway {
	all := map[uint32][]observe.Gateway{}
	for i := range s.answers {
		seen := map[uint32]bool{}
		for _, g := range s.answers[i].Gateways {
			if !seen[g.ID] {
				seen[g.ID], all[g.ID] = true, append(all[g.ID], g)
			}
		}
	}
	return all
}

// gatewaysLeftBehind names the connected gateways whose mounts would hang after the change.
func (s *survey) gatewaysLeftBehind() (faults []string) {
	for id, reports := range s.gateways() {
		reports = slices.DeleteFunc(reports, func(g observe.Gateway) bool { return g.Refuses == "" || s.offers == nil })
		if len(reports) <= s.now.F() {
			continue
		}
		faults = append(faults, fmt.Sprintf("gateway %s at %s would refuse the change (%s): restart it with this cluster.toml, or stop it",
			s.now.FrontEndName(wire.ClientID(id)), reports[0].Host, reports[0].Refuses))
	}
	slices.Sort(faults)
	return faults
}

func (s *survey) gatewaysAway(clients []config.Client) (names []string) {
	connected := s.gateways()
	for _, c := range clients {
		if c.IsGateway() && len(connected[uint32(c.ID)]) <= s.now.F() {
			names = append(names, c.Name)
		}
	}
	return names
}

// joining describes the newcomers that lack a checkpoint, or are not ready otherwise. answers are
// those from the planned addresses.
func (s *survey) joining(answers []doctor.Replica, checkpoint uint64) (pending []string) {
	for _, id := range s.next.newcomers() {
		var why string
		switch a := &answers[id]; {
		case !a.Joins():
			why = "does not answer at " + s.next[id].Status
		case a.PeerError != "":
			why = "cannot be reached at its peer address: " + a.PeerError
		case !a.Epoch.Joining.Admitted:
			why = "is not authorized yet (if that lasts, check that it reaches the replicas, and has this change's join key)"
		case s.offers[id] == nil && a.Epoch.NoOffer != "":
			why = "does not agree to the plan: " + a.Epoch.NoOffer
		case s.offers[id] == nil || a.Stable < checkpoint:
			why = "has fetched " + terminal.Size(a.Epoch.Joining.Bytes)
		default:
			continue
		}
		pending = append(pending, fmt.Sprintf("the new replica %d %s", id, why))
	}
	return pending
}

// hasOwnCheckpoint reports whether a quorum has a stable checkpoint above the epoch's start.
func (s *survey) hasOwnCheckpoint() bool {
	have := 0
	for i := range s.answers {
		if a := &s.answers[i]; a.Up && !a.Fetching && a.EpochNumber() == s.now.Epoch.Number && a.Stable > s.now.Epoch.Sequence {
			have++
		}
	}
	return have >= s.now.Quorum()
}

// notVoting describes the newcomers on which the epoch that has begun cannot rely yet. Waiting
// cures no lie, so an accused newcomer only has to catch up.
func (s *survey) notVoting() (pending, accused []string) {
	all := doctor.Judge(s.now.Epoch.Number, s.answers)
	for _, id := range s.next.newcomers() {
		a, v := &s.answers[id], all.Replicas[id]
		if v.Is(verdict.Differs, verdict.Suspected, verdict.Contradicted, verdict.OtherBeginning) {
			accused = append(accused, fmt.Sprintf("replica %d %s", id, v.Why))
			v = verdict.Own(&a.Status, s.now.Epoch.Number, s.now.F())
		}
		if err := a.CaughtUp(v, 0); err != nil {
			pending = append(pending, err.Error())
		}
	}
	return pending, accused
}
