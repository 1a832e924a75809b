package doctor

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"syscall"
	"time"

	"bfsd/internal/base/resolve"
	"bfsd/internal/base/terminal"
	"bfsd/replica/config"
)

// startGrace is the time that the processes of a starting cluster get to open their ports.
const startGrace = time.Second

// ExplainWait tells the user after a second why a call to the cluster waits, if no replica can be reached. The call goes on: somebody may be
// starting the cluster. path is the cluster file's.
func ExplainWait(ctx context.Context, cluster *config.Cluster, path string, tell func(reason string)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	look := time.AfterFunc(startGrace, func() {
		if err := unreachable(ctx, cluster, path); err != nil && ctx.Err() == nil {
			tell(fmt.Sprintf("%v; waiting for them", err))
		}
	})
	return func() {
		look.Stop()
		cancel()
	}
}

// unreachable connects to all replicas, and explains why that failed at each of them; nil if it did not.
func unreachable(ctx context.Context, cluster *config.Cluster, path string) error {
	failures := dialPeers(ctx, cluster, startGrace)
	refused := 0
	for _, err := range failures {
		_, unresolved := errors.AsType[*resolve.Error](err)
		if err == nil || (isTimeout(err) && !unresolved) {
			return nil
		}
		if errors.Is(err, syscall.ECONNREFUSED) {
			refused++
		}
	}
	if refused < len(failures) {
		return fmt.Errorf("no replica can be reached from here (%w); to find the reason: bfsd doctor --config %s", failures[0], terminal.Quote(path))
	}
	return fmt.Errorf("the cluster is stopped: all %d replicas refuse connections; start them with: %s", len(failures), howToStart(path, nil))
}

// dialPeers connects to each replica's peer address, as gateways and operators' commands do.
func dialPeers(ctx context.Context, cluster *config.Cluster, timeout time.Duration) []error {
	failures := make([]error, cluster.N())
	var wg sync.WaitGroup
	for i, r := range cluster.Replicas {
		wg.Go(func() { failures[i] = resolve.Probe(ctx, r.Peer, timeout) })
	}
	wg.Wait()
	return failures
}

// blockedNote says what blocked peer addresses mean on this machine; "" if there are none.
func (s Report) blockedNote(f int) string {
	ids := s.where(func(r *Replica) bool { return r.Up && r.PeerError != "" })
	if len(ids) == 0 {
		return ""
	}
	note := "this machine cannot reach the peer port of " + numbered(ids)
	if s.up()-len(ids) <= 2*f {
		note += ", so operators' commands and gateways do not work here"
	}
	return note
}

const blockedAdvice = "The replica runs: open that TCP port to this machine, if gateways or operators' commands run here."
