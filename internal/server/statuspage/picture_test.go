package statuspage

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"bfsd/internal/base/resolve"
	"bfsd/replica/observe"
)

// Values of Replica.Health that programs may rely on.
const down, differs, suspected, lagging, starting, cutOff = "down", "differs", "suspected", "lagging", "starting", "cut off"

func reports(n int, change func(i int, a *answer)) []answer {
	all := make([]answer, n)
	for i := range all {
		all[i].report.Status = observe.Status{Executed: 500, Committed: 500, Root: "ab", Active: true, Peers: n - 1}
		change(i, &all[i])
	}
	return all
}

// The picture shows the health of each replica and of the group, although up to f of the reports are lies.
func TestHealth(t *testing.T) {
	for _, tt := range []struct {
		name    string
		n       int
		change  func(i int, a *answer)
		health  []string
		cluster string
		verdict string
	}{
		{"all is well", 4, func(int, *answer) {}, []string{good, good, good, good}, good, "Good: all 4 replicas work, any 1 may fail."},
		{"one is down", 4, func(i int, a *answer) {
			if i == 2 {
				a.err = errGone
			}
		}, []string{good, good, down, good}, degraded, "Working, with 3 of 4 replicas; 0 more may fail. Replica 2 is down."},
		{"one is retired, and one invents an epoch", 4, func(i int, a *answer) {
			a.report.Status.Epoch = []*observe.EpochStatus{nil, {}, {Retired: true}, {Number: 9}}[i]
		}, []string{good, good, "retired", "in an unproven epoch"}, stopped, "Stopped: 2 of 4"},
		{"two are down", 4, func(i int, a *answer) {
			if i > 1 {
				a.err = errGone
			}
		}, []string{good, good, down, down}, stopped, "Stopped: 2 of 4 replicas work, 3 are needed. Replica 2 is down, replica 3 is down."},
		{"all are down", 4, func(_ int, a *answer) { a.err = errGone }, []string{down, down, down, down}, stopped, "Stopped: 0 of 4"},
		{"two have no links", 4, func(i int, a *answer) {
			if i > 1 {
				a.report.Status.Peers = 0
			}
		}, []string{good, good, cutOff, cutOff}, stopped, "Stopped: 2 of 4 replicas work, 3 are needed. Replica 2 is cut off, "},
		{"the name service fails", 4, func(i int, a *answer) {
			if i > 1 {
				a.err = &resolve.Error{Host: "c", Err: context.DeadlineExceeded}
			}
		}, []string{good, good, "unresolved", "unresolved"}, degraded, "Unknown: "},
		{"a disk hangs", 4, func(i int, a *answer) {
			if i == 3 {
				a.report.Status.Stall.DiskMs = 60_000
			}
		}, []string{good, good, good, "hung"}, degraded, "0 more may fail. Replica 3 is hung."},
		{"one has another state", 4, func(i int, a *answer) {
			if i == 1 {
				a.report.Status.Root = "cd"
			}
		}, []string{good, differs, good, good}, degraded, "Replica 1 is in another state than the others."},
		{"one lags", 4, func(i int, a *answer) {
			if i == 3 {
				a.report.Status.Executed, a.report.Status.Committed = 100, 100
			}
		}, []string{good, good, good, lagging}, degraded, "Replica 3 is lagging."},
		{"a liar says that it is far ahead, and suspects everybody", 4, func(i int, a *answer) {
			if i == 0 {
				a.report.Status.Executed, a.report.Status.Committed, a.report.Status.View = 1e15, 1e15, 1e15
				for j := range uint32(9) {
					a.report.Status.Suspicions = append(a.report.Status.Suspicions, observe.Suspicion{Replica: j, What: "equivocation"})
				}
			}
		}, []string{"changing view", good, good, good}, degraded, "0 more may fail"},
		{"two suspect a third", 4, func(i int, a *answer) {
			if i < 2 {
				a.report.Status.Suspicions = []observe.Suspicion{{Replica: 3, What: "equivocation"}}
			}
		}, []string{good, good, good, suspected}, degraded, "Replica 3 is suspected by several others."},
		{"one was a slow primary once", 4, func(_ int, a *answer) {
			a.report.Status.Suspicions = []observe.Suspicion{{Replica: 3, What: "slow_primary"}}
		}, []string{good, good, good, good}, good, "Good"},
		{"two are changing the view", 4, func(i int, a *answer) { a.report.Status.Active = i > 1 }, []string{"changing view", "changing view", good, good}, degraded, "Replica 0 is changing view, replica 1 is changing view."},
		{"one starts and one is in doubt, of seven", 7, func(i int, a *answer) {
			switch i {
			case 5:
				a.report.Status.InDoubt = true
			case 6:
				a.report.Status.Rejoin.How = observe.RejoinReplay
			}
		}, []string{good, good, good, good, good, "in doubt", starting}, degraded, "Working, with 5 of 7 replicas; 0 more may fail."},
	} {
		p := draw((tt.n-1)/3, 0, reports(tt.n, tt.change), time.Unix(1, 0))
		var health []string
		for _, r := range p.Replicas {
			health = append(health, r.Health)
		}
		if !slices.Equal(health, tt.health) || p.Health != tt.cluster || !strings.Contains(p.Verdict, tt.verdict) {
			t.Errorf("%s: %v, %s: %s", tt.name, health, p.Health, p.Verdict)
		}
		if p.View != 0 || p.Primary != 0 {
			t.Errorf("%s: view %d, primary %d", tt.name, p.View, p.Primary)
		}
	}
}

// Reports of the same event by several replicas are merged.
func TestMomentsAreMerged(t *testing.T) {
	answers := reports(4, func(i int, a *answer) {
		at := int64(1000 + 10*i)
		switch i {
		case 0:
			a.err = errGone
		case 1:
			a.report.Occurrences = []observe.Occurrence{
				{AtMs: at, Event: "view change", View: 1, About: -1, Reason: "joined", Count: 1}, {AtMs: at + 5, Event: "new view", View: 1, About: 1, Count: 1},
			}
		default:
			a.report.Occurrences = []observe.Occurrence{
				{AtMs: at, Event: "view change", View: 1, About: -1, Reason: "timeout", Count: 1}, {AtMs: at + 5, Event: "new view", View: 1, About: 1, Count: 1},
			}
		}
	})
	got := moments(answers)
	want := []Moment{
		{1015, "new view", 1, 1, "", []int{1, 2, 3}, 1}, {1010, "view change", 1, -1, "timeout", []int{1, 2, 3}, 1},
	}
	if len(got) != 2 || !slices.EqualFunc(got, want, func(a, b Moment) bool {
		return a.AtMs == b.AtMs && a.Event == b.Event && a.Reason == b.Reason && slices.Equal(a.By, b.By)
	}) {
		t.Errorf("%+v", got)
	}
}

// The picture is limited in size and valid JSON, whatever a replica answers.
func FuzzDraw(f *testing.F) {
	seed, err := json.Marshal(reports(4, func(int, *answer) {})[0].report)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(seed)
	f.Add([]byte(`{"status":{"root":"<script>","suspicions":[{"replica":4294967295,"what":"x"}],"linked":[9]},"occurrences":[{"at_ms":-9223372036854775808,"about":9}]}`))
	f.Fuzz(func(t *testing.T, b []byte) {
		var hostile observe.Report
		if json.Unmarshal(b, &hostile) != nil {
			return
		}
		answers := reports(4, func(int, *answer) {})
		answers[2].report = hostile
		p := draw(1, 0, answers, time.Unix(1, 0))
		text, err := json.Marshal(p)
		if err != nil {
			t.Fatalf("the picture cannot be sent: %v", err)
		}
		if len(text) > 1<<18 {
			t.Errorf("an answer of %d bytes makes a picture of %d", len(b), len(text))
		}
		if p.View != 0 {
			t.Errorf("one liar moves the view to %d", p.View)
		}
	})
}
