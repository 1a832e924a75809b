package sim

import "bfsd/replica/wire"

// A run can keep every invariant and still run away: views end as fast as they begin, or messages
// cause ever more messages while simulated time stands still.

const (
	// At most burstViews views may begin within burstTime. Correct runs reach half of that.
	burstViews = 10
	burstTime  = 100 * millisecond

	// eventsPerLink is a run's budget of events for each pair of a replica and another member.
	// Correct runs take a few thousand at most.
	eventsPerLink = 100_000
)

// viewRate has the times at which the last views of one epoch began.
type viewRate struct {
	newest wire.View
	began  []int64 // within burstTime of the last one, oldest first
}

// countView notes that a correct replica has entered a view. Random advice may end any number.
func (w *world) countView(v wire.View) {
	r := &w.viewRate
	if v <= r.newest || w.plan.misled > 0 {
		return
	}
	r.newest = v
	r.began = append(r.began, w.now)
	for w.now-r.began[0] > burstTime {
		r.began = r.began[1:]
	}
	if len(r.began) > burstViews {
		w.fail("%d views have begun within %v, want %d at most: %s", len(r.began), duration(burstTime), burstViews, w.state())
	}
}

// eventBudget is the number of events beyond which a run fails. Each full second of a storm or
// siege adds as much again.
func (p *plan) eventBudget() int64 {
	length := p.duration
	if p.siege != nil {
		length = p.siege.length
	}
	links := int64(p.n * (p.n + p.clients + p.rogues))
	return eventsPerLink * links * (1 + length/second)
}

// countEvent charges an event to the run's budget.
func (w *world) countEvent() {
	w.stats.Events++
	if w.budget > 0 && w.stats.Events > w.budget {
		w.fail("the run has exceeded its budget of %d events: %s", w.budget, w.state())
	}
}
