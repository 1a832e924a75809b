package verdict

import "bfsd/replica/observe"

// Without a quorum, sound replicas lack links too, and no view begins. That is the fault of the
// missing ones. The rules here cannot make a group serve: they apply only while fewer than 2f+1
// members can vote, and never make one of the others Good.

// lacksQuorum reports whether fewer than 2f+1 members can vote.
func (g group) lacksQuorum() bool {
	voters := 0
	for id, s := range g.members {
		if s == nil || g.isolated(id) {
			continue
		}
		if !s.Stall.Hangs() && !s.InDoubt && !s.Fetching {
			voters++
		}
	}
	return voters <= 2*g.f
}

// isolated reports whether a member has no link, although another one runs.
func (g group) isolated(id int) bool {
	return g.members[id].Peers <= 0 && g.others(id, func(*observe.Status) bool { return true }) > 0
}

// survivor is Own for a member of a group that lacks a quorum. It overlooks what follows from that.
func (g group) survivor(id int, epoch uint64) Replica {
	s := *g.members[id]
	reachable := g.others(id, func(o *observe.Status) bool { return o.Peers > 0 })
	if !g.isolated(id) && s.Peers >= reachable {
		s.Peers = max(s.Peers, 2*g.f)
	}
	s.Active = true
	return Own(&s, epoch, g.f)
}
