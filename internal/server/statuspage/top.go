package statuspage

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"bfsd/internal/base/resolve"
	"bfsd/internal/base/terminal"
	"bfsd/internal/server/activity"
	"bfsd/replica/config"
)

const (
	topBytesMax = 512 << 10 // of a replica's answer; a full table takes less than half
	busiestRows = 10        // on the page
)

// Top is the combined load of a cluster.
type Top struct {
	activity.Rates
	Missing []string `json:"missing"` // for each replica that gave no counts, why; printable
}

// AskTop asks all replicas who keeps them busy. ok is false if too few tell to outvote the liars.
func AskTop(ctx context.Context, cluster *config.Cluster, timeout time.Duration) (top Top, ok bool) {
	return askTop(ctx, machineClient(), cluster, timeout)
}

func askTop(ctx context.Context, client *http.Client, cluster *config.Cluster, timeout time.Duration) (top Top, ok bool) {
	rates, errs := make([]activity.Rates, cluster.N()), make([]error, cluster.N())
	var wg sync.WaitGroup
	for id := range rates {
		wg.Go(func() { rates[id], errs[id] = askRates(ctx, client, cluster, id, timeout) })
	}
	wg.Wait()
	var said []activity.Rates
	top.Missing = []string{}
	for id, err := range errs {
		if err != nil {
			top.Missing = append(top.Missing, fmt.Sprintf("replica %d: %s", id, terminal.Printable(clip(terminal.NetworkReason(err)))))
			continue
		}
		said = append(said, rates[id])
	}
	top.Rates, ok = activity.Combine(cluster.F(), said)
	return top, ok
}

func askRates(ctx context.Context, client *http.Client, cluster *config.Cluster, id int, timeout time.Duration) (activity.Rates, error) {
	addr := cluster.Replicas[id].Status
	if addr == "" {
		return activity.Rates{}, errors.New("it has no status address")
	}
	resolve.Await(ctx, addr)
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var report activity.Report
	err := Get(ctx, client, Token(cluster), addr, "/api/top", topBytesMax, &report)
	refusal, _ := errors.AsType[statusError](err)
	switch {
	case refusal.code == http.StatusServiceUnavailable:
		return activity.Rates{}, errors.New("it is not ready")
	case errors.Is(err, context.DeadlineExceeded):
		return activity.Rates{}, fmt.Errorf("no answer within %v", timeout)
	case err != nil:
		return activity.Rates{}, err
	case report.Cluster != cluster.ID.String() || report.Replica != id:
		return activity.Rates{}, errors.New("another replica or cluster answers there")
	}
	return report.Rates, nil
}

// busiest returns the page's part; nil if it is unknown.
func (g *gatherer) busiest(ctx context.Context, cluster *config.Cluster) *activity.Rates {
	if g.cfg.Fetch != nil {
		return nil
	}
	top, ok := askTop(ctx, g.client, cluster, askTimeout)
	if !ok {
		return nil
	}
	return new(top.First(busiestRows))
}
