package server

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"bfsd/internal/cluster/exports"
	"bfsd/internal/cluster/verdict"
	"bfsd/internal/server/activity"
	"bfsd/internal/server/fsservice"
	"bfsd/replica/wire"
)

var errNoState = errors.New("the replica starts, stops or fetches its state")

// Top returns the report for bfsd top. A replica that lags or is cut off gives none: it misses
// calls, and its low counts would help a liar to hide a machine.
func (s *statusSource) Top(ctx context.Context) (activity.Report, error) {
	status, err := s.Status(ctx)
	if err != nil {
		return activity.Report{}, err
	}
	own := verdict.Own(&status, status.EpochNumber(), s.current().F())
	if !own.Is(verdict.Good) {
		return activity.Report{}, errors.New("the replica " + own.Why)
	}
	name, err := s.callerNames(ctx)
	if err != nil {
		return activity.Report{}, err
	}
	return activity.Report{Cluster: s.current().ID.String(), Replica: int(s.id), Rates: s.activity.Rates(name)}, nil
}

// callerNames takes the names from the state, where all replicas have the same. cluster.toml lacks
// machines with certificates, and gateways that commands have added.
func (s *statusSource) callerNames(ctx context.Context) (activity.Namer, error) {
	node := s.node.Load()
	if node == nil {
		return nil, errNoState
	}
	frozen, ok := node.State(ctx)
	if !ok {
		return nil, errNoState
	}
	defer frozen.Release()
	state, cluster := fsservice.State(frozen), s.current()
	gateways, machines := map[wire.ClientID]string{}, map[string]string{}
	if settings := state.Settings(); settings != nil {
		for _, m := range settings.Members {
			gateways[wire.ClientID(m.ID)] = m.Name
		}
	}
	for _, m := range exports.Certified(state.Exports()) {
		machines[m.Key.String()] = m.Name
	}
	return func(client wire.ClientID, address string) activity.Caller {
		gateway := cmp.Or(gateways[client], cluster.FrontEndName(client))
		machine := cmp.Or(machines[address], address)
		// Prometheus and JSON need UTF-8.
		return activity.Caller{Gateway: strings.ToValidUTF8(gateway, "?"), Machine: strings.ToValidUTF8(machine, "?")}
	}, nil
}
