package statuspage

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"sync"
	"time"

	"bfsd/internal/base/resolve"
	"bfsd/replica/config"
	"bfsd/replica/observe"
)

// Diagram is the data of the page at /diagram. It has no names.
type Diagram struct {
	F          int       `json:"f"`
	View       uint64    `json:"view"`        // reached by at least f+1 replicas
	Replicas   []string  `json:"replicas"`    // the present state of each: one of the constants below
	Request    *Exchange `json:"request"`     // the latest one; nil if none is known
	ViewChange *Exchange `json:"view_change"` // likewise
}

// Values of Diagram.Replicas.
const (
	laneUp     = "up"
	laneDown   = "down"   // it does not answer, or is no member of this epoch
	laneSilent = "silent" // it answers, but serves no flows, as the previous release does
)

// HandleFlows adds to a mux what a replica tells the diagram.
func HandleFlows(mux *http.ServeMux, cfg Config, get func(context.Context) (observe.Flows, error)) {
	mux.Handle("GET /api/flows", serveJSON(cfg, get, hasNoNames))
}

// diagramSource queries all replicas for their flows, at most once per freshFor.
type diagramSource struct {
	cfg    Config
	client *http.Client

	mu    sync.Mutex // held during queries: other callers wait for the same answers
	asked time.Time
	epoch uint64 // of last
	last  Diagram
}

func (s *diagramSource) diagram(ctx context.Context) (Diagram, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.asked) < freshFor {
		return s.last, nil
	}
	ctx = context.WithoutCancel(ctx) // the answer is for other callers too
	cluster := s.cfg.cluster()
	reports := make([]*observe.Flows, cluster.N())
	states := make([]string, cluster.N())
	var wg sync.WaitGroup
	for id := range reports {
		wg.Go(func() { reports[id], states[id] = s.ask(ctx, cluster, id) })
	}
	wg.Wait()
	if s.epoch != cluster.Epoch.Number { // the replicas' numbers have new owners
		s.epoch = cluster.Epoch.Number
		s.last = Diagram{}
	}
	s.last = s.last.next(cluster.F(), reports)
	s.last.Replicas = states
	s.asked = time.Now()
	return s.last, nil
}

// flowsBytesMax limits a replica's answer in a group of n. A flow has two steps for each replica,
// and a few more, of under 64 bytes each.
func flowsBytesMax(n int) int64 { return int64(observe.FlowsMax+1) * int64(3*n+10) * 64 }

// ask returns a replica's state, and its flows if that is laneUp.
func (s *diagramSource) ask(ctx context.Context, cluster *config.Cluster, id int) (*observe.Flows, string) {
	addr := cluster.Replicas[id].Status
	if addr == "" {
		return nil, laneSilent
	}
	resolve.Await(ctx, addr)
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	var flows observe.Flows
	err := Get(ctx, s.client, "", addr, "/api/flows", flowsBytesMax(cluster.N()), &flows)
	if refusal, _ := errors.AsType[statusError](err); refusal.code == http.StatusNotFound {
		return nil, laneSilent
	}
	isMember := flows.Cluster == cluster.ID.String() && flows.Epoch == cluster.Epoch.Number && flows.Replica == id
	if err != nil || !isMember {
		return nil, laneDown
	}
	return &flows, laneUp
}

// next returns the diagram that follows d. reports is by replica, with nil for those without one.
func (d Diagram) next(f int, reports []*observe.Flows) Diagram {
	next := Diagram{F: f, View: d.View}
	var views []uint64
	for _, r := range reports {
		if r != nil {
			views = append(views, r.View)
		}
	}
	if len(views) > f {
		slices.Sort(views)
		next.View = views[len(views)-1-f]
	}
	next.Request = latest(f, d.Request, reports, func(r *observe.Flows) []observe.Flow { return r.Batches })
	next.ViewChange = latest(f, d.ViewChange, reports, func(r *observe.Flows) []observe.Flow { return r.ViewChanges })
	return next
}

const (
	// settleTime is how long a flow is left to finish. COMMITs follow an execution by up to 10 ms,
	// and the replicas do not answer at the same moment.
	settleTime = 100 * time.Millisecond
	// recentTime is the age up to which a more complete flow is preferred to a newer one. It bounds
	// how long a faulty replica can hold the picture back.
	recentTime = time.Second
)

// latest returns the exchange to show after shown, which may be nil. That is the newest one that
// f+1 replicas report alike, or the most complete recent one. It is never older than shown, unless
// the group itself has gone back.
func latest(f int, shown *Exchange, reports []*observe.Flows, flowsOf func(*observe.Flows) []observe.Flow) *Exchange {
	if shown != nil && countBefore(shown.FlowID, reports) > 2*f {
		shown = nil
	}
	all := slices.DeleteFunc(collectSightings(reports, flowsOf), func(s *sighting) bool {
		older := shown != nil && compareFlows(s.id, shown.FlowID) < 0
		return older || len(s.ages) <= f || s.age(f) < settleTime
	})
	if len(all) == 0 {
		return shown
	}
	slices.SortFunc(all, func(a, b *sighting) int { return compareFlows(b.id, a.id) })
	best := all[0]
	for _, s := range all {
		if s.id.View == best.id.View && s.age(f) < recentTime && s.completeness > best.completeness {
			best = s
		}
	}
	// A replica that has stopped takes its report with it, but the messages were sent.
	if shown != nil && shown.FlowID == best.id && shown.completeness >= best.completeness {
		return shown
	}
	return best.exchange(f)
}

// compareFlows orders flows from old to new.
func compareFlows(a, b observe.FlowID) int {
	return cmp.Or(cmp.Compare(a.View, b.View), cmp.Compare(a.Seq, b.Seq))
}

// countBefore counts the replicas that have not reached a flow.
func countBefore(id observe.FlowID, reports []*observe.Flows) (n int) {
	for _, r := range reports {
		if r != nil && (r.View < id.View || r.Executed < id.Seq) {
			n++
		}
	}
	return n
}
