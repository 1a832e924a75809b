package statuspage

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"time"

	"bfsd/internal/base/resolve"
	"bfsd/internal/server/activity"
	"bfsd/replica/observe"
)

// Fetch requests one replica's report.
type Fetch func(ctx context.Context, id int) (observe.Report, error)

const (
	reportBytesMax = 2 << 20                // of a replica's answer
	askTimeout     = time.Second            // a replica that takes longer is shown as not answering
	freshFor       = 500 * time.Millisecond // so that many viewers cost the replicas no more than one
)

// gatherer queries all replicas, at most once per freshFor.
type gatherer struct {
	cfg    Config
	client *http.Client

	mu    sync.Mutex // held during queries: other callers wait for the same answers
	asked time.Time
	last  Picture
}

func newGatherer(cfg Config) *gatherer {
	return &gatherer{cfg: cfg, client: &http.Client{
		Transport: &http.Transport{
			DialContext: dialWithin(askTimeout), MaxIdleConnsPerHost: 2, IdleConnTimeout: time.Minute,
		},
		CheckRedirect: func(*http.Request, []*http.Request) error { return errors.New("it answers with a redirect") },
	}}
}

// answer is the result of querying a replica.
type answer struct {
	report observe.Report
	err    error
}

func (g *gatherer) picture(ctx context.Context) Picture {
	g.mu.Lock()
	defer g.mu.Unlock()
	if time.Since(g.asked) < freshFor {
		return g.last
	}
	ctx = context.WithoutCancel(ctx) // the answer is for other callers too
	cluster := g.cfg.cluster()
	answers := make([]answer, cluster.N())
	var wg sync.WaitGroup
	for i := range answers {
		wg.Go(func() { answers[i].report, answers[i].err = g.fetch(ctx, i, cluster.Replicas[i].Status) })
	}
	var busiest *activity.Rates
	wg.Go(func() { busiest = g.busiest(ctx, cluster) })
	diagnosis := g.cfg.diagnose(ctx, cluster)
	wg.Wait()
	dropForeign(cluster, answers)
	g.last = draw(cluster.F(), cluster.Epoch.Number, answers, diagnosis, time.Now())
	g.last.Server = g.cfg.Name
	g.last.Busiest = busiest
	addCaches(g.last.Gateways, cluster.F(), answers)
	for i, r := range cluster.Replicas {
		g.last.Replicas[i].Address = r.Peer
		if r.Status != "" {
			g.last.Replicas[i].Page = "http://" + r.Status + "/"
		}
	}
	if g.cfg.Calls != nil {
		g.last.Calls = g.cfg.Calls.Samples()
	}
	g.asked = time.Now()
	return g.last
}

func (g *gatherer) fetch(ctx context.Context, id int, addr string) (report observe.Report, err error) {
	if g.cfg.Fetch == nil {
		resolve.Await(ctx, addr)
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	if g.cfg.Fetch != nil {
		return g.cfg.Fetch(ctx, id)
	}
	if addr == "" {
		return report, errors.New("it has no status address in cluster.toml")
	}
	err = Get(ctx, g.client, Token(g.cfg.Cluster), addr, "/api/replica", reportBytesMax, &report)
	return report, err
}
