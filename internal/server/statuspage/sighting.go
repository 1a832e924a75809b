package statuspage

import (
	"slices"
	"time"

	"bfsd/replica/observe"
)

// sighting is one batch or view change, as each replica has reported it.
type sighting struct {
	id           observe.FlowID
	lanes        []*lane         // by replica; nil if it has not reported the flow
	ages         []time.Duration // one for each lane that is not nil
	completeness int             // grows with the number of reported messages
}

// lane is the valid part of a replica's flow.
type lane struct {
	atUs  int64             // observe.Flow.AtUs
	steps map[stepKey]int64 // microseconds after atUs, at most spanMax either way
}

type stepKey struct {
	what string
	from int
}

const (
	spanMax  = int64(10 * time.Minute / time.Microsecond) // steps that are farther apart are unrelated
	clockMax = 1 << 52                                    // in microseconds; JavaScript's numbers hold it
)

// collectSightings groups the replicas' flows. Each replica counts once for each.
func collectSightings(reports []*observe.Flows, flowsOf func(*observe.Flows) []observe.Flow) (all []*sighting) {
	n := len(reports)
	byID := map[observe.FlowID]*sighting{}
	for id, report := range reports {
		if report == nil {
			continue
		}
		for _, flow := range atMost(flowsOf(report), observe.FlowsMax) {
			if flow.AtUs <= 0 || flow.AtUs > clockMax {
				continue
			}
			s := byID[flow.FlowID]
			if s == nil {
				s = &sighting{id: flow.FlowID, lanes: make([]*lane, n)}
				byID[flow.FlowID] = s
				all = append(all, s)
			}
			if s.lanes[id] == nil {
				s.add(id, &flow, report.NowUs)
			}
		}
	}
	return all
}

// add takes a replica's flow, without the steps that no correct replica would report.
func (s *sighting) add(id int, flow *observe.Flow, nowUs int64) {
	l := &lane{atUs: flow.AtUs, steps: map[stepKey]int64{}}
	for _, step := range flow.Steps {
		near := step.AtUs >= flow.AtUs-spanMax && step.AtUs <= flow.AtUs+spanMax
		if near && s.isPossible(step, id) {
			l.steps[stepKey{step.What, step.From}] = step.AtUs - flow.AtUs
		}
	}
	s.lanes[id] = l
	s.completeness += 1 + len(l.steps)
	if _, ok := l.steps[stepKey{observe.FlowRequest, id}]; ok && id != s.primary() {
		s.completeness-- // or the rare requests that go to all replicas would be preferred
	}

	ageUs := min(max(nowUs, 0), clockMax) - flow.AtUs
	if ageUs < 0 { // the clock was set back
		ageUs = spanMax
	}
	s.ages = append(s.ages, time.Duration(ageUs)*time.Microsecond)
	slices.Sort(s.ages)
}

// isPossible reports whether a step in a replica's flow is a message of this kind of flow.
func (s *sighting) isPossible(step observe.FlowStep, id int) bool {
	isBatch := s.id.Seq != 0
	isReplica := step.From >= 0 && step.From < len(s.lanes)
	switch step.What {
	case observe.FlowRequest, observe.FlowReply:
		return isBatch && step.From == id
	case observe.FlowPrePrepare:
		return isBatch && step.From == s.primary()
	case observe.FlowPrepare, observe.FlowCommit:
		return isBatch && isReplica
	case observe.FlowBlame, observe.FlowViewChange:
		return !isBatch && isReplica
	case observe.FlowNewView:
		return !isBatch && step.From == s.primary()
	}
	return false
}

func (s *sighting) primary() int { return int(s.id.View % uint64(len(s.lanes))) }

// age is at least the age that a correct replica reports. More than f must have reported the flow.
func (s *sighting) age(f int) time.Duration { return s.ages[f] }
