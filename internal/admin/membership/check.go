package membership

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"bfsd/internal/base/terminal"
	"bfsd/internal/cluster/exports"
	"bfsd/replica/config"
	"bfsd/replica/epoch"
	"bfsd/replica/wire"
)

// checkChange checks what can be known of all steps before anything is stored.
func (r *run) checkChange(ledger *epoch.Ledger) error {
	if i := slices.IndexFunc(r.Despite, func(id uint32) bool { return int64(id) >= int64(len(r.Before)) }); i >= 0 {
		return usagef("--despite %d: the cluster has replicas 0 to %d", r.Despite[i], len(r.Before)-1)
	}
	if _, err := r.draft(ledger, r.Steps[0]); err != nil {
		return err
	}
	now := r.operator.Cluster
	for _, step := range r.Steps {
		next := step.in(now)
		next.Exports = nil // those in the state apply
		if err := next.Validate(); err != nil {
			return fmt.Errorf("cluster.toml would not fit the new replicas: %w", err)
		}
		if _, err := r.checkExports(step); err != nil {
			return err
		}
	}
	s := survey{now: now, next: r.Steps[0], despite: r.Despite}
	if err := r.await(func() (lacks, error) {
		s.answers = r.ask(now).Replicas
		return lacks{faults: append(s.faults(), s.gatewaysAtRisk()...)}, nil
	}); err != nil {
		return err
	}
	clients, err := r.operator.Clients() // cluster.toml keeps a removed gateway that an export names
	if err != nil {
		return err
	}
	if away := s.gatewaysAway(clients); len(away) > 0 {
		r.sayf("These gateways are not connected: %s. Each learns of the change when it returns, or needs the new cluster.toml if it reaches no replica that it knows.",
			strings.Join(away, ", "))
	}
	last := r.Steps[len(r.Steps)-1]
	r.warnOfSharedHosts(last)
	if len(last.newcomers()) == 0 {
		return nil
	}
	return r.prepareFile()
}

// prepareFile makes sure that newcomers with the operator's cluster.toml change no setting.
func (r *run) prepareFile() error {
	s := survey{now: r.now(), answers: r.ask(r.now()).Replicas}
	if err := s.checkDurability(r.Config); err != nil {
		return err
	}
	corrected, err := r.operator.SaveSettings()
	if err != nil {
		return err
	}
	if len(corrected) > 0 {
		r.sayf("%s differed from the cluster in %s, and now has the cluster's settings. Compare its [recovery] with a replica's file.", terminal.Quote(r.Config), strings.Join(corrected, ", "))
	}
	return r.operator.SaveReplicas()
}

func (r *run) warnOfSharedHosts(g group) {
	on := map[string]int{}
	for _, replica := range g {
		host := hostOf(replica.Peer)
		if on[host]++; on[host] == 2 && !onLoopback(replica.Peer) {
			r.sayf("WARNING: several replicas will share %s, and fail together.", host)
		}
	}
}

// checkExports reports whether the exports must be closed for a group, and fails if they do not fit.
func (r *run) checkExports(next group) (exposed bool, err error) {
	policy, err := r.operator.Exports()
	if err != nil {
		return false, err
	}
	now := r.operator.Cluster
	for _, e := range policy.Exports {
		if exports.NamesReplicas(&e, len(next)) {
			continue // its clients can mount any replica that stays
		}
		for _, leaving := range now.Replicas[min(len(next), now.N()):] {
			if name := now.FrontEndName(wire.ClientID(leaving.ID)); slices.Contains(e.FrontEnds, name) {
				return false, fmt.Errorf("the export of %s names %s, which would leave: take it out with bfsd export-policy set", terminal.Quote(e.Path), name)
			}
		}
	}
	clients, err := r.operator.Clients()
	if err != nil {
		return false, err
	}
	exposed = exports.Exposes(now, next.in(now)) && exports.ThroughReplicas(policy.Exports)
	if exposed && !slices.ContainsFunc(clients, func(c config.Client) bool { return c.IsGateway() }) {
		return false, errors.New("on a network only gateways will serve the files, and there is none: bfsd gateway add makes one")
	}
	return exposed, nil
}
