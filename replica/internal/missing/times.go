package missing

import (
	"cmp"
	"slices"
)

// answerTimes learns how long answers take. That decides while no bytes are arriving.
type answerTimes struct {
	f              int
	delay, timeout int64
	trip           int64   // no answer is faster
	since          []int64 // by replica: when it got the first question that it has not answered
	took           []int64 // by replica: how long it usually takes; 0: unknown
	doublings      int     // of the limit, while no answers come
	doubled        int64
}

const doublingsMax = 3

func (a *answerTimes) asked(now int64, id int) {
	if a.since[id] == 0 || now-a.since[id] > 4*a.limit() { // the earlier one is lost
		a.since[id] = now
	}
}

// missed counts the questions that were open together as one.
func (a *answerTimes) missed(now, asked int64) {
	if asked >= a.doubled {
		a.doublings, a.doubled = min(a.doublings+1, doublingsMax), now
	}
}

// answered also counts answers that come too late, which teach most.
func (a *answerTimes) answered(now int64, id int, empty bool) {
	since := a.since[id]
	if a.since[id] = 0; since == 0 || empty {
		return
	}
	took := max(1, min(now-since, 8*a.timeout))
	a.took[id] = cmp.Or(a.took[id], took)
	a.took[id] += (took - a.took[id]) / 4
	a.doublings = max(0, a.doublings-1)
}

// usual is how long an answer takes. f faulty peers cannot make it longer than correct ones do.
func (a *answerTimes) usual() int64 {
	known := slices.DeleteFunc(slices.Sorted(slices.Values(a.took)), func(took int64) bool { return took == 0 })
	switch {
	case len(known) > 2*a.f:
		return known[a.f]
	case len(known) > a.f:
		return known[0]
	case len(known) > 0:
		return min(known[0], a.timeout/4)
	}
	return 0
}

func (a *answerTimes) limit() int64 { return 2 * max(a.delay<<a.doublings, a.usual(), a.trip) }
