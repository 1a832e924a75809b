package doctor

import (
	"context"
	"sync"
	"time"

	"bfsd/internal/base/ctxtime"
	"bfsd/internal/cluster/clusterdir"
	"bfsd/internal/cluster/verdict"
	"bfsd/internal/server/statuspage"
	"bfsd/replica/config"
	"bfsd/replica/epoch/follow"
)

// Observer looks at a cluster whose replicas may change. Only the signed chain moves it to a later
// epoch; a replica's status can merely make it ask for that chain.
type Observer struct {
	path   string // of cluster.toml
	file   *config.Cluster
	epochs *follow.Keeper
}

// Observe reads a cluster file and the chains that this machine has stored.
func Observe(path string) (*Observer, error) {
	file, err := config.Load(path)
	if err != nil {
		return nil, err
	}
	epochs, err := clusterdir.OpenChain(file, path)
	if err != nil {
		return nil, err
	}
	return &Observer{path, file, epochs}, nil
}

// Survey is Ask for the newest epoch, whose replicas it returns. It also asks newcomers, and tries
// the peer addresses, which a firewall may treat differently.
func (o *Observer) Survey(ctx context.Context, timeout time.Duration) (*config.Cluster, Report) {
	return o.look(ctx, timeout, func(c *config.Cluster) Report { return survey(ctx, c, timeout, time.Now) })
}

// Top is statuspage.AskTop for the newest epoch, whose replicas it returns. Their status tells of a
// later epoch. Both questions leave together, so a hung replica costs one timeout.
func (o *Observer) Top(ctx context.Context, timeout time.Duration) (cluster *config.Cluster, top statuspage.Top, ok bool) {
	cluster, _ = o.look(ctx, timeout, func(c *config.Cluster) Report {
		var wg sync.WaitGroup
		defer wg.Wait()
		wg.Go(func() { top, ok = statuspage.AskTop(ctx, c, timeout) })
		return askAll(ctx, nil, c, timeout, time.Now)
	})
	return cluster, top, ok
}

// settleTimeouts is how long Settled waits, in timeouts for an answer.
const settleTimeouts = 4

// Settled is Survey for a caller that looks only once. It gives a view change or a start some time
// to end, so that a short pause does not pass for an outage.
func (o *Observer) Settled(ctx context.Context, timeout time.Duration) (*config.Cluster, Report) {
	deadline := time.Now().Add(settleTimeouts * timeout)
	for {
		cluster, report := o.Survey(ctx, timeout)
		mayPass := report.Verdict.QuorumOf(verdict.Good, verdict.Lagging, verdict.Starved, verdict.Muted, verdict.ChangingView, verdict.Fetching, verdict.InDoubt)
		if report.Verdict.Serves() || !mayPass || time.Now().After(deadline) {
			return cluster, report
		}
		if !ctxtime.Sleep(ctx, waitPoll) {
			return cluster, report
		}
	}
}

func (o *Observer) look(ctx context.Context, timeout time.Duration, ask func(*config.Cluster) Report) (*config.Cluster, Report) {
	for {
		cluster := o.epochs.Chain().Cluster()
		await := o.refreshIfSlow(ctx, timeout)
		report := ask(cluster)
		refreshed := await()
		if report.ahead() > 0 || (report.up() < cluster.Quorum() && !refreshed) {
			_ = o.epochs.RefreshWithin(ctx, nil, timeout) // the report names replicas that are silent or ahead
		}
		if o.epochs.Chain().Epoch() == report.Epoch {
			return cluster, report
		}
	}
}

// refreshIfSlow looks for changes of the replicas in the second half of a timeout, unless await is
// called before. Silent replicas thus cost one timeout, not two. await reports whether it has looked.
func (o *Observer) refreshIfSlow(ctx context.Context, timeout time.Duration) (await func() bool) {
	done := make(chan struct{})
	slow := time.AfterFunc(timeout/2, func() {
		defer close(done)
		_ = o.epochs.RefreshWithin(ctx, nil, timeout/2) // as in look
	})
	return func() bool {
		if slow.Stop() {
			return false
		}
		<-done
		return true
	}
}
