package verdict

import (
	"math/bits"
	"slices"
	"time"

	"bfsd/internal/base/quorum"
	"bfsd/internal/base/terminal"
	"bfsd/replica/observe"
)

// group is what the replicas say of each other.
type group struct {
	f       int
	members []*observe.Status // nil for those that do not run in the epoch
	outage  bool              // see lacksQuorum
}

// judge corrects a member's account of itself by the words of the others.
func (g group) judge(id int, own Replica, committed uint64) Replica {
	s := g.members[id]
	accusers := g.others(id, func(o *observe.Status) bool { return accuses(o, id) })
	// A gateway that names more than f replicas is faulty itself.
	misled := g.gateways(func(w observe.Gateway) bool { return w.Liars>>id&1 != 0 && bits.OnesCount64(w.Liars) <= g.f })
	received, written := s.Rejoin.Pace.Received, g.reached(func(o *observe.Status) uint64 { return o.Rejoin.Pace.Written })
	switch {
	case g.others(id, func(o *observe.Status) bool { return differ(s, o) }) > g.f:
		return because(Differs, "has another state than the others after batch %d", s.Committed)
	case accusers > g.f:
		return because(Suspected, "is suspected by %d others", accusers)
	case len(misled) > 0:
		return because(Contradicted, "has given wrong replies, says gateway %d", misled[0])
	case own.Is(Lagging, Fetching, InDoubt) && received > 0 && received < written:
		return because(Starved, "stays behind: it receives %.2f MiB/s, and users write %.2f MiB/s", float64(received)/(1<<20), float64(written)/(1<<20))
	case !own.Is(Good):
		return own
	case !g.outage && g.others(id, func(o *observe.Status) bool { return LacksLink(o, id) }) > g.f:
		return because(CutOff, "has too few connections, say the others")
	case lag(s.Committed, committed) > seenLagMax:
		return because(Lagging, "is %s behind", terminal.Count(committed-s.Committed, "batch"))
	case !g.outage && g.others(id, func(o *observe.Status) bool { return o.Active && o.View != s.View }) > g.f:
		return because(ChangingView, "is in view %d, unlike the others", s.View)
	}
	return own
}

// others counts the members besides one whose status meets a condition.
func (g group) others(id int, says func(*observe.Status) bool) (n int) {
	for other, s := range g.members {
		if other != id && s != nil && says(s) {
			n++
		}
	}
	return n
}

// toldOfOtherBeginning counts replicas of any epoch, because each history has its own epochs.
func toldOfOtherBeginning(statuses []*observe.Status, id int) int {
	return group{members: statuses}.others(id, func(s *observe.Status) bool { return slices.Contains(s.OtherBeginning, uint32(id)) })
}

// reached returns the highest number that f+1 members have reached.
func (g group) reached(number func(*observe.Status) uint64) uint64 {
	all := make([]uint64, len(g.members))
	for id, s := range g.members {
		if s != nil {
			all[id] = number(s)
		}
	}
	return quorum.Reached(all, g.f)
}

// gateways lists the gateways that meet a condition according to f+1 members.
func (g group) gateways(meets func(observe.Gateway) bool) (ids []uint32) {
	witnesses := map[uint32]uint64{} // a bit for each, so that repetition does not count
	for id, s := range g.members {
		if s == nil {
			continue
		}
		for _, w := range s.Gateways {
			if meets(w) {
				witnesses[w.ID] |= 1 << id
			}
		}
	}
	for id, by := range witnesses {
		if bits.OnesCount64(by) > g.f {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// LacksLink reports whether a replica says that it has no link to another. It is false for a status
// that counts its links without listing them.
func LacksLink(s *observe.Status, to int) bool {
	return len(s.Linked) == s.Peers && !slices.Contains(s.Linked, uint32(to))
}

// differ reports whether two replicas have different roots after the same committed batch.
func differ(a, b *observe.Status) bool {
	settled := func(s *observe.Status) bool { return s.Root != "" && s.Executed == s.Committed }
	return settled(a) && settled(b) && a.Committed == b.Committed && a.Root != b.Root
}

// Suspicions lapse, by the accuser's clock. A restart of the accused clears none: a liar could
// claim one.
const (
	divergenceLasts = 15 * time.Minute // a replica repairs a corrupted state by itself
	refusalLasts    = time.Minute      // a rolling change of cluster.toml can cause refusals
)

// accuses reports whether a replica has a grave suspicion of another that has not lapsed.
func accuses(s *observe.Status, id int) bool {
	return slices.ContainsFunc(s.Suspicions, func(x observe.Suspicion) bool {
		ageMs := s.ClockMs - x.LastMs
		switch {
		case x.Replica != uint32(id) || !x.Grave():
			return false
		case x.What == "equivocation":
			return true
		case x.What == "diverging_checkpoint": // an idle group gives a liar no occasion to repeat it
			return ageMs < divergenceLasts.Milliseconds() || x.Seq >= s.Stable
		}
		return ageMs < refusalLasts.Milliseconds()
	})
}
