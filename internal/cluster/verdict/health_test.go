package verdict

import (
	"slices"
	"testing"
)

// judged returns the verdict on replicas in these states, in view 3.
func judged(states ...State) *Verdict {
	v := &Verdict{View: 3, Witnessed: true}
	for _, s := range states {
		v.Replicas = append(v.Replicas, Replica{State: s, Why: "is " + string(s)})
		if s == Good {
			v.Working++
		}
	}
	v.Spare = v.Working - v.quorum()
	return v
}

func TestTheHeadline(t *testing.T) {
	good := slices.Repeat([]State{Good}, 4)
	for _, tt := range []struct {
		states        []State
		circumstances Circumstances
		want          string
	}{
		{good, Circumstances{}, "Good: 4 of 4 replicas work, 1 more may fail."},
		{good, Circumstances{Full: true}, "Degraded: 4 of 4 replicas work, 1 more may fail. The file system is full, so writes fail."},
		{
			good,
			Circumstances{Gateways: []string{"a b"}},
			"Degraded: 4 of 4 replicas work, 1 more may fail. Gateway 'a b' does not reach the replicas, so its mounts hang.",
		},
		{good, Circumstances{Stale: true}, "Unknown: the replicas have changed, and this machine cannot follow."},
		{
			[]State{Good, Good, Good, Down},
			Circumstances{PrimaryLost: true},
			"Degraded: 3 of 4 replicas work, as many as are needed. Replica 3 is down. " +
				"Replica 0 takes over as the primary at the next write, after a short pause.",
		},
		{
			[]State{Good, Good, Good, Hung, Down, Good, Good},
			Circumstances{PrimaryLost: true},
			"Degraded: 5 of 7 replicas work, as many as are needed. Replica 3 is hung. Replica 4 is down. " +
				"Replica 5 takes over as the primary at the next write, after a short pause.",
		},
		{
			[]State{Good, Good, Down, Down},
			Circumstances{PrimaryLost: true},
			"Stopped: 2 of 4 replicas work, 3 are needed: the file system is unavailable. Replica 2 is down. Replica 3 is down.",
		},
		{
			[]State{Good, Good, Muted, Down},
			Circumstances{},
			"Paused: 2 of 4 replicas work, 3 are needed: the file system is unavailable. Replica 2 is muted. Replica 3 is down.",
		},
		{
			[]State{Good, Good, Unresolved, Down},
			Circumstances{},
			"Unknown: 2 of 4 replicas work, 3 are needed: this machine cannot tell whether the file system works. " +
				"Replica 2 is unresolved. Replica 3 is down.",
		},
	} {
		if got := judged(tt.states...).Health(tt.circumstances).String(); got != tt.want {
			t.Errorf("got  %s\nwant %s", got, tt.want)
		}
	}
}
