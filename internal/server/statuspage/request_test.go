package statuspage

import (
	"testing"

	"bfsd/replica/observe"
)

// normalCase is the flow of batch seq as reported by n replicas, whose clocks differ by skew microseconds each;
// replicas below silent report nothing.
func normalCase(n int, seq uint64, silent int, skew int64) []answer {
	return reports(n, func(i int, a *answer) {
		if i < silent {
			a.err = errGone
			return
		}
		off := skew * int64(i)
		primary := silent
		f := observe.Flow{Seq: seq, View: uint64(silent), Client: 100, Number: 7, Requests: 2}
		add := func(what string, from int, at int64) {
			f.Steps = append(f.Steps, observe.FlowStep{What: what, From: from, AtUs: 5e15 + at + off})
		}
		if i == primary {
			add(observe.FlowRequest, observe.FlowClient, 0)
			add(observe.FlowPrePrepare, observe.FlowSent, 10)
		} else {
			add(observe.FlowPrePrepare, primary, 100)
			add(observe.FlowPrepare, observe.FlowSent, 110)
		}
		for j := silent; j < n; j++ {
			if j != i && j != primary {
				add(observe.FlowPrepare, j, 200)
			}
		}
		add(observe.FlowCommit, observe.FlowSent, 210)
		add(observe.FlowExecute, observe.FlowSent, 220)
		add(observe.FlowReply, observe.FlowSent, 230)
		for j := silent; j < n; j++ {
			if j != i {
				add(observe.FlowCommit, j, 300)
			}
		}
		if len(f.Steps) < 2 {
			panic("no steps")
		}
		a.report.Flows = []observe.Flow{f}
	})
}

func countMessages(r *Request) map[string]int {
	counts := map[string]int{}
	for _, m := range r.Messages {
		if m.Received < 0 {
			counts["lost "+m.What]++
			continue
		}
		counts[m.What]++
	}
	return counts
}

// The messages of a request are those of the paper's figure 1. Even if clocks disagree, none arrives before it was
// sent. Messages to a dead replica are shown as lost.
func TestARequestsWayIsPutTogether(t *testing.T) {
	for _, skew := range []int64{0, 50_000, -50_000} {
		r := pick(1, normalCase(4, 48, 0, skew))
		if r == nil {
			t.Fatalf("skew %d: no request", skew)
		}
		counts := countMessages(r)
		if counts["request"] != 1 || counts["pre-prepare"] != 3 || counts["prepare"] != 9 || counts["commit"] != 12 || counts["reply"] != 4 || len(r.Executed) != 4 || len(counts) != 5 {
			t.Errorf("skew %d: %v, %d executed", skew, counts, len(r.Executed))
		}
		for _, m := range r.Messages {
			if m.Sent < 0 || m.Received < m.Sent {
				t.Errorf("skew %d: %+v arrives before it is sent", skew, m)
			}
		}
		if r.Seq != 48 || r.Requests != 2 || r.Client != 100 || r.Primary != 0 {
			t.Errorf("%+v", r)
		}
	}
	r := pick(1, normalCase(4, 48, 1, 0))
	if r == nil {
		t.Fatal("no request without the dead replica")
	}
	counts := countMessages(r)
	if counts["pre-prepare"] != 2 || counts["lost pre-prepare"] != 1 || counts["prepare"] != 4 || counts["lost prepare"] != 2 || counts["commit"] != 6 || counts["reply"] != 3 || r.Primary != 1 {
		t.Errorf("without the dead replica: %v, primary %d", counts, r.Primary)
	}
}

// A batch that only one replica reports is not shown, however new it is. Of the others the newest is.
func TestALiarsBatchIsNotShown(t *testing.T) {
	answers, newer := normalCase(4, 48, 0, 0), normalCase(4, 49, 0, 0)
	for i := range answers {
		answers[i].report.Flows = append(answers[i].report.Flows, newer[i].report.Flows...)
	}
	forged := newer[3].report.Flows[0]
	forged.Seq = 1 << 60
	answers[3].report.Flows = append([]observe.Flow{forged}, answers[3].report.Flows...)
	if r := pick(1, answers); r == nil || r.Seq != 49 {
		t.Errorf("%+v", r)
	}
	if r := pick(1, reports(4, func(int, *answer) {})); r != nil {
		t.Errorf("of nothing came %+v", r)
	}
}
