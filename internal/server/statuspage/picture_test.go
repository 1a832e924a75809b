package statuspage

import (
	"encoding/json"
	"slices"
	"testing"
	"time"

	"bfsd/internal/cluster/verdict"
	"bfsd/replica/observe"
)

func reports(n int, change func(i int, a *answer)) []answer {
	all := make([]answer, n)
	for i := range all {
		all[i].report.Status = observe.Status{Executed: 500, Committed: 500, Root: "ab", Active: true, Peers: n - 1}
		change(i, &all[i])
	}
	return all
}

// drawJudged is draw with the verdict on the same answers.
func drawJudged(answers []answer) Picture {
	statuses := make([]*observe.Status, len(answers))
	for i := range answers {
		if answers[i].err == nil {
			statuses[i] = &answers[i].report.Status
		}
	}
	return draw(1, 0, answers, Diagnosis{Verdict: verdict.Judge(0, statuses)}, time.Unix(1, 0))
}

func TestReplicasOutsideTheEpochAreNamedSo(t *testing.T) {
	p := drawJudged(reports(4, func(i int, a *answer) {
		a.report.Status.Epoch = []*observe.EpochStatus{nil, {}, {Retired: true}, {Number: 9}}[i]
	}))
	var health []string
	for _, r := range p.Replicas {
		health = append(health, r.Health)
	}
	if !slices.Equal(health, []string{"good", "good", "retired", "in an unproven epoch"}) || p.Health != verdict.Stopped {
		t.Errorf("%v: %s", health, p.Headline)
	}
}

func TestOneReplicaProvesNoView(t *testing.T) {
	p := drawJudged(reports(4, func(i int, a *answer) {
		if i > 0 {
			a.err = errGone
		}
	}))
	if p.View != nil || p.Replicas[0].Role == "primary" {
		t.Errorf("%+v", p)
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
		p := drawJudged(answers)
		text, err := json.Marshal(p)
		if err != nil {
			t.Fatalf("the picture cannot be sent: %v", err)
		}
		if len(text) > 1<<18 {
			t.Errorf("an answer of %d bytes makes a picture of %d", len(b), len(text))
		}
		if *p.View != 0 {
			t.Errorf("one liar moves the view to %d", *p.View)
		}
	})
}
