package server

import (
	"context"
	"net"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"bfsd/internal/doctor"
	"bfsd/internal/statuspage"
	"bfsd/replica"
	"bfsd/replica/observe"
	"bfsd/replica/wire"
)

// statusSource reports a replica's status: the progress of its start, then the node's own report.
// Any goroutine may ask at any time.
type statusSource struct {
	id         wire.ReplicaID
	durability string
	loading    observe.Loading
	node       atomic.Pointer[replica.Node] // nil until it is open
}

// Status returns the status for commands.
func (s *statusSource) Status(ctx context.Context) (observe.Status, error) {
	if node := s.node.Load(); node != nil {
		return node.Status(ctx)
	}
	return s.loading.Status(s.id, s.durability), nil
}

// Watch returns the report for the status page.
func (s *statusSource) Watch(ctx context.Context) (observe.Report, error) {
	if node := s.node.Load(); node != nil {
		return node.Watch(ctx)
	}
	status, err := s.Status(ctx)
	return observe.Report{Status: status}, err
}

// serveStatus serves a replica's status page, status as JSON, probes and metrics until ctx ends.
func serveStatus(ctx context.Context, l net.Listener, node *statusSource, page statuspage.Config, metrics *prometheus.Registry) error {
	mux := statuspage.Probes(func(ctx context.Context) error {
		status, err := node.Status(ctx)
		if err != nil {
			return err
		}
		return doctor.Ready(status, page.Cluster.F())
	})
	mux.Handle("GET /status", statuspage.JSON(page.Log, func(ctx context.Context) (any, error) { return node.Status(ctx) }))
	mux.Handle("GET /api/replica", statuspage.JSON(page.Log, func(ctx context.Context) (any, error) { return node.Watch(ctx) }))
	return statuspage.Serve(ctx, l, mux, page, metrics)
}
