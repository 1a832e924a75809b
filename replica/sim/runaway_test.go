package sim

import (
	"strings"
	"testing"

	"bfsd/replica/wire"
)

func TestARunFailsIfViewsBeginTooFast(t *testing.T) {
	for name, tc := range map[string]struct {
		views  wire.View
		gap    int64
		misled int
		fails  bool
	}{
		"ten at once":    {views: 10},
		"eleven quickly": {views: 11, gap: 9 * millisecond, fails: true},
		"many slowly":    {views: 100, gap: 11 * millisecond},
		"random advice":  {views: 100, misled: 4},
	} {
		w := newWorld(calmPlan(1), KV())
		w.populate(1)
		w.plan.misled = tc.misled
		for v := range tc.views {
			w.now += tc.gap
			for range w.nodes {
				w.countView(v + 1)
			}
		}
		w.stopCoroutines()
		if (w.failure != nil) != tc.fails {
			t.Errorf("%s: the failure is %v", name, w.failure)
		}
	}
}

func TestARunFailsBeyondItsBudgetOfEvents(t *testing.T) {
	w := newWorld(calmPlan(1), KV())
	defer w.stopCoroutines()
	w.populate(1)
	w.budget = 1000
	var again func()
	again = func() { w.after(0, again) }
	again()
	w.runUntil(second, func() bool { return w.stats.Events > 2*w.budget })
	if w.failure == nil || !strings.Contains(w.failure.Reason, "budget") {
		t.Errorf("after %d events the failure is %v", w.stats.Events, w.failure)
	}
}
