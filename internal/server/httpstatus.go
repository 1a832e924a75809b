package server

import (
	"context"
	"errors"
	"net"
	"os"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"bfsd/internal/cluster/verdict"
	"bfsd/internal/server/activity"
	"bfsd/internal/server/metrics"
	"bfsd/internal/server/statuspage"
	"bfsd/replica"
	"bfsd/replica/config"
	"bfsd/replica/observe"
	"bfsd/replica/wire"
)

// statusSource reports a replica's status: the progress of its start or of its joining, then the
// node's own report, and at last that it is retired. Any goroutine may ask at any time.
type statusSource struct {
	id         wire.ReplicaID
	durability string
	version    string
	current    func() *config.Cluster
	madeKeys   func() []string
	oldKeys    func() []string
	activity   *activity.Table

	loading observe.Loading
	joining atomic.Pointer[observe.Status] // nil unless it is a newcomer
	node    atomic.Pointer[replica.Node]   // nil until it is open
	retired atomic.Bool
	noOffer atomic.Pointer[string]
	address atomic.Pointer[string] // of the status page, in a plan
}

// Status returns the status for commands.
func (s *statusSource) Status(ctx context.Context) (status observe.Status, err error) {
	switch joining, node := s.joining.Load(), s.node.Load(); {
	case s.retired.Load():
		status = s.outside(observe.EpochStatus{Retired: true})
	case node != nil:
		status, err = node.Status(ctx)
	case joining != nil:
		status = *joining
	default:
		status = s.loading.Status(s.id, s.durability)
	}
	s.complete(&status)
	return status, err
}

// outside returns the status of a process that is no replica.
func (s *statusSource) outside(e observe.EpochStatus) observe.Status {
	return observe.Status{ID: uint32(s.id), PID: os.Getpid(), Durability: s.durability, Version: s.version, Epoch: &e}
}

// complete adds what the node does not know.
func (s *statusSource) complete(status *observe.Status) {
	var e observe.EpochStatus
	if status.Epoch != nil {
		e = *status.Epoch
	}
	if status.Epoch == nil || e.Retired || e.Joining != nil {
		e.Number = s.current().Epoch.Number
	}
	if reason := s.noOffer.Load(); reason != nil {
		e.NoOffer = *reason
	}
	e.Keys, e.OldKeys, status.Epoch = s.madeKeys(), s.oldKeys(), &e
	status.Cluster = s.current().ID.String()
}

// Watch returns the report for the status page.
func (s *statusSource) Watch(ctx context.Context) (observe.Report, error) {
	if node := s.node.Load(); node != nil && !s.retired.Load() {
		report, err := node.Watch(ctx)
		s.complete(&report.Status)
		return report, err
	}
	status, err := s.Status(ctx)
	return observe.Report{Status: status}, err
}

// Flows returns the report for the live diagram.
func (s *statusSource) Flows(context.Context) (observe.Flows, error) {
	node := s.node.Load()
	if node == nil || s.retired.Load() {
		return observe.Flows{}, errors.New("this replica is not running")
	}
	flows, cluster := node.Flows(), s.current()
	flows.Cluster = cluster.ID.String()
	flows.Epoch = cluster.Epoch.Number
	return flows, nil
}

func (s *statusSource) membership() metrics.Membership {
	m := metrics.Membership{Joining: s.joining.Load() != nil, Retired: s.retired.Load(), OldKeys: len(s.oldKeys())}
	if !m.Joining && !m.Retired {
		m.Replicas = s.current().N()
	}
	return m
}

// serveStatus serves a replica's status page, status as JSON, probes and metrics until ctx ends.
func serveStatus(ctx context.Context, l net.Listener, node *statusSource, page statuspage.Config, registry *prometheus.Registry) error {
	mux := statuspage.Probes(func(ctx context.Context) error {
		status, err := node.Status(ctx)
		if err != nil {
			return err
		}
		return verdict.Ready(status, node.current().F())
	})
	statuspage.HandleReplica(mux, page, node)
	statuspage.HandleFlows(mux, page, node.Flows)
	return statuspage.Serve(ctx, l, mux, page, registry)
}
