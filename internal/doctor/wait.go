package doctor

import (
	"context"
	"fmt"
	"strings"
	"time"

	"bfsd/internal/terminal"
	"bfsd/replica/config"
)

const waitPoll = 200 * time.Millisecond

// Wait returns once the wanted replicas, or all if none is named, have caught up with where the
// group was at the start. The cluster must have these replicas; path is its file's. Wait calls
// waiting once, unless the first look suffices.
func Wait(ctx context.Context, cluster *config.Cluster, path string, wanted []uint32, timeout time.Duration, waiting func(missing string)) error {
	if len(wanted) == 0 {
		for _, r := range cluster.Replicas {
			wanted = append(wanted, uint32(r.ID))
		}
	}
	over := time.NewTimer(timeout)
	defer over.Stop()
	poll := time.NewTicker(waitPoll)
	defer poll.Stop()
	var goal *uint64
	said := false
	for {
		report := Ask(ctx, cluster, 2*time.Second)
		if seq, ok := report.Committed(cluster.F()); ok && goal == nil {
			goal = &seq
		}
		missing := []string{fmt.Sprintf("fewer than %d of %d replicas answer; to see which: bfsd status --config %s", 2*cluster.F()+1, cluster.N(), terminal.Quote(path))}
		if goal != nil {
			missing = report.Unready(wanted, *goal, cluster.F())
		}
		if len(missing) == 0 {
			return nil
		}
		if !said {
			waiting(strings.Join(missing, "; "))
			said = true
		}
		select {
		case <-poll.C:
		case <-ctx.Done():
			return ctx.Err()
		case <-over.C:
			return fmt.Errorf("waited %v, and %s", timeout, strings.Join(missing, "; "))
		}
	}
}
