package statuspage

import (
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"testing"
	"time"

	"bfsd/internal/test/kit"
	"bfsd/replica/observe"
)

// flowsNow is the time of all reports, in microseconds.
const flowsNow = 2e15

// group has the reports of four replicas; nil for one that does not answer.
type group []*observe.Flows

func newGroup() group {
	g := make(group, 4)
	for id := range g {
		g[id] = &observe.Flows{Replica: id, NowUs: flowsNow}
	}
	return g
}

// order adds a batch as in the paper's figure 1, among the replicas that answer.
func (g group) order(view, seq uint64, age time.Duration) group {
	primary := int(view % 4)
	for id, report := range g {
		if report == nil {
			continue
		}
		flow := observe.Flow{AtUs: flowsNow - age.Microseconds()}
		flow.FlowID = observe.FlowID{View: view, Seq: seq, Requests: 1, Operation: "mkdir", Client: 100}
		add := func(what string, from int, at int64) {
			if from != id {
				at += 90
			}
			flow.Steps = append(flow.Steps, observe.FlowStep{What: what, From: from, AtUs: flow.AtUs + at})
		}
		if id == primary {
			add(observe.FlowRequest, id, -210)
		}
		add(observe.FlowPrePrepare, primary, -200)
		add(observe.FlowReply, id, 10)
		for from := range g {
			if g[from] != nil && from != primary {
				add(observe.FlowPrepare, from, -100)
			}
			if g[from] != nil {
				add(observe.FlowCommit, from, 5000)
			}
		}
		report.Batches = append(report.Batches, flow)
		report.View = view
		report.Executed = seq
	}
	return g
}

func countMessages(e *Exchange) map[string]int {
	counts := map[string]int{}
	for _, m := range e.Messages {
		if m.Lost {
			counts["lost"]++
		} else {
			counts[m.What]++
		}
	}
	return counts
}

var figure1 = map[string]int{"request": 1, "pre-prepare": 3, "prepare": 9, "commit": 12, "reply": 4}

func TestARequestIsDrawnAsInFigure1WhateverTheClocks(t *testing.T) {
	for _, skew := range []int64{0, 50_000, -50_000, 3600e6} {
		g := newGroup().order(0, 48, time.Minute)
		for id, report := range g {
			off, flow := skew*int64(id), &report.Batches[0]
			report.NowUs += off
			flow.AtUs += off
			for i := range flow.Steps {
				flow.Steps[i].AtUs += off
			}
		}
		e := Diagram{}.next(1, g).Request
		if got := countMessages(e); !maps.Equal(got, figure1) || len(e.Done) != 4 {
			t.Errorf("skew %d: %v, %d executions", skew, got, len(e.Done))
		}
		for _, m := range e.Messages {
			if m.From != clientLane && m.To != clientLane && m.Received-m.Sent != 90 {
				t.Errorf("skew %d: %+v did not take 90 µs", skew, m)
			}
		}
	}
}

func TestMessagesToADeadReplicaAreLost(t *testing.T) {
	g := newGroup()
	g[0] = nil
	e := Diagram{}.next(1, g.order(1, 48, time.Minute)).Request
	want := map[string]int{"request": 1, "pre-prepare": 2, "prepare": 4, "commit": 6, "reply": 3, "lost": 6}
	if got := countMessages(e); !maps.Equal(got, want) || e.Primary != 1 {
		t.Errorf("%v, primary %d", got, e.Primary)
	}
}

func TestWhichRequestIsShown(t *testing.T) {
	const ms = time.Millisecond
	withoutLast := func(g group, ids ...int) group {
		for _, id := range ids {
			g[id].Batches = g[id].Batches[:len(g[id].Batches)-1]
		}
		return g
	}
	sample := newGroup().order(0, 1, 500*ms).order(0, 2, 400*ms)
	first := &sample[2].Batches[0]
	first.Steps = append(first.Steps, observe.FlowStep{What: observe.FlowRequest, From: 2, AtUs: first.AtUs})
	for name, c := range map[string]struct {
		before, now group
		seq         uint64
	}{
		"the newest":               {now: newGroup().order(0, 1, 500*ms).order(0, 2, 400*ms), seq: 2},
		"not one that went to all": {now: sample, seq: 2},
		"not one under way":        {now: newGroup().order(0, 1, 500*ms).order(0, 2, ms), seq: 1},
		"under load, a whole one":  {now: withoutLast(newGroup().order(0, 16, 500*ms).order(0, 17, 400*ms), 2, 3), seq: 16},
		"one withheld by a liar":   {now: withoutLast(newGroup().order(0, 1, 1500*ms).order(0, 2, 1400*ms), 3), seq: 2},
		"not one of a lone liar":   {now: withoutLast(newGroup().order(0, 1, time.Hour).order(9, 99, time.Minute), 0, 1, 2), seq: 1},
		"the newer view's at once": {now: withoutLast(newGroup().order(0, 1, 500*ms).order(1, 2, 400*ms), 0), seq: 2},
		"never an older one": {
			before: newGroup().order(1, 2, time.Minute),
			now:    withoutLast(newGroup().order(0, 1, time.Hour).order(1, 2, time.Minute), 1, 2, 3), seq: 2,
		},
		"the last one while nobody answers": {before: newGroup().order(0, 2, time.Minute), now: make(group, 4), seq: 2},
		"that of a group which began anew":  {before: newGroup().order(3, 99, time.Hour), now: newGroup().order(0, 1, time.Minute), seq: 1},
	} {
		if e := (Diagram{}).next(1, c.before).next(1, c.now).Request; e == nil || e.Seq != c.seq {
			t.Errorf("%s: got %+v, want batch %d", name, e, c.seq)
		}
	}
}

// An answer from another cluster, epoch or replica is not drawn, and a 404 is no failure.
func TestOnlyMembersFillTheDiagram(t *testing.T) {
	cluster := testCluster(7)
	ours := cluster.ID.String()
	for id, flows := range []*observe.Flows{
		{Cluster: ours},
		nil,
		{Cluster: "other", Replica: 2},
		{Cluster: ours, Replica: 3, Epoch: 1},
		{Cluster: ours, Replica: 0},
		{Cluster: ours, Replica: 5, Batches: make([]observe.Flow, 10_000)},
		{Cluster: ours, Replica: 6},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if flows == nil {
				http.NotFound(w, r)
				return
			}
			_ = json.NewEncoder(w).Encode(flows) // the client hangs up on a long answer
		}))
		t.Cleanup(server.Close)
		cluster.Replicas[id].Status = server.Listener.Addr().String()
	}
	var d Diagram
	kit.Promptly(t, askTimeout, func() {
		answer := ask(Handler(Config{Cluster: cluster}), http.MethodGet, "localhost", "/api/diagram")
		kit.Must(t, json.Unmarshal(answer.Body.Bytes(), &d))
	})
	if want := []string{laneUp, laneSilent, laneDown, laneDown, laneDown, laneDown, laneUp}; !slices.Equal(d.Replicas, want) {
		t.Errorf("got %v, want %v", d.Replicas, want)
	}
}

func TestTheDiagramMakesNoMarkupOfText(t *testing.T) {
	h := Handler(Config{Cluster: testCluster(4)})
	forbidden := regexp.MustCompile(`innerHTML|outerHTML|insertAdjacent|document\.write|eval\(|<script>|style=| on[a-z]+=|://`)
	for _, path := range []string{"/diagram", "/diagram.js", "/diagram.css"} {
		w := ask(h, http.MethodGet, "localhost", path)
		if found := forbidden.FindString(w.Body.String()); found != "" || w.Code != http.StatusOK {
			t.Errorf("%s answers %d, and has %q", path, w.Code, found)
		}
	}
}

// The diagram shows the others' request with their messages intact, whatever one replica answers.
func FuzzDiagram(f *testing.F) {
	honest, err := json.Marshal(newGroup().order(0, 16, time.Minute)[3])
	kit.Must(f, err)
	f.Add(honest)
	f.Add([]byte(`{"view":18446744073709551615,"now_us":-9223372036854775808,"view_changes":[{"view":7,"at_us":1},{"view":7,"at_us":1}],
		"batches":[{"seq":16,"requests":1,"operation":"mkdir","client":100,"at_us":1,"steps":[{"what":"commit","from":-9},
		{"what":"prepare","from":0,"at_us":9},{"what":"prepare","from":1,"at_us":9223372036854775807},{"what":"pre-prepare","from":3}]}]}`))
	amongOthers := func(e *Exchange) []Message {
		return slices.DeleteFunc(e.Messages, func(m Message) bool { return m.From == 3 || m.To == 3 })
	}
	want := Diagram{}.next(1, newGroup().order(0, 16, time.Minute)).Request
	wantMessages := amongOthers(want)
	f.Fuzz(func(t *testing.T, b []byte) {
		g := newGroup().order(0, 16, time.Minute)
		g[3] = new(observe.Flows)
		if json.Unmarshal(b, g[3]) != nil {
			return
		}
		d := Diagram{}.next(1, g)
		if d.View != 0 || d.ViewChange != nil || d.Request == nil {
			t.Fatalf("%+v", d)
		}
		if d.Request.FlowID != want.FlowID || d.Request.AtMs != want.AtMs || len(d.Request.Messages) > 35 {
			t.Errorf("%+v", d.Request)
		}
		if got := amongOthers(d.Request); !slices.Equal(got, wantMessages) {
			t.Errorf("got %+v, want %+v", got, wantMessages)
		}
	})
}
