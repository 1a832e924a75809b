package server

import (
	"context"
	"log/slog"
	"time"

	"bfsd/internal/base/ctxtime"
	"bfsd/internal/base/terminal"
	"bfsd/replica"
)

// warnOfNarrowLink logs once for each time that the replica lags for a minute, until ctx ends. Only
// the other replicas know how fast users write, so status has the verdict.
func warnOfNarrowLink(ctx context.Context, node *replica.Node, log *slog.Logger) {
	const interval = 10 * time.Second
	lagged := false
	for ctxtime.Sleep(ctx, interval) {
		s, err := node.Status(ctx)
		if err != nil {
			continue
		}
		rate := s.Rejoin.Pace.Received
		if rate > 0 && !lagged {
			log.Warn("this replica has lagged for a minute; its network link is too slow if bfsd status says that users write more than it receives",
				"received_per_second", terminal.Size(rate))
		}
		lagged = rate > 0
	}
}
