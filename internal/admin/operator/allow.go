package operator

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"bfsd/fsstate/fsop"
	"bfsd/internal/base/exit"
	"bfsd/internal/base/terminal"
	"bfsd/internal/cluster/exports"
	"bfsd/replica/config"
)

// Allowance is what bfsd export-policy allow names.
type Allowance struct {
	FrontEnds []string
	Networks  []string // none: each front end's own host
	Dir       string   // "": the only exported one
	ReadOnly  bool
	Squash    string // as for exports.Squashed
}

// Allow lets hosts use a directory through front ends. They are squashed no less than a front
// end's own host, unless a flag says so, and other hosts only read where that does. It returns their rights at each front end, and the new policy's version.
func (o *Operator) Allow(a Allowance) (given []config.Export, version uint64, err error) {
	ids, err := o.frontEndIDs(a.FrontEnds)
	if err != nil {
		return nil, 0, err
	}
	networks, err := exports.Networks(a.Networks)
	if err != nil {
		return nil, 0, exit.With(exit.Usage, fmt.Errorf("--nfs-clients: %w", err))
	}
	policy, err := o.policy()
	if err != nil {
		return nil, 0, err
	}
	dirs := exports.Paths(policy.Exports)
	if a.Dir == "" && len(dirs) != 1 {
		return nil, 0, exit.With(exit.Usage, errors.New("name the directory with --export: bfsd export-policy show lists those that are exported"))
	}
	if a.Dir == "" {
		a.Dir = dirs[0]
	}
	next := policy.Exports
	var wanted []fsop.Export
	for _, id := range ids {
		own := cmp.Or(exports.OwnRights(policy.Exports, id, a.Dir), new(fsop.Export))
		e := exports.Squashed(*own, a.Squash)
		if a.Squash == config.SquashAll && len(networks) > 0 { // to nobody, also where the own host is bound to a user
			e = exports.Squashed(fsop.Export{}, a.Squash)
		}
		e.Path, e.ReadOnly = a.Dir, a.ReadOnly || (own.ReadOnly && len(networks) > 0)
		e.FrontEnds, e.Machines = []fsop.FrontEnd{id}, networks
		if len(networks) == 0 {
			e.Machines = fsop.OwnHost()
		}
		next = exports.Allow(next, e)
		wanted = append(wanted, e)
	}
	version, err = o.sendPolicy("the new policy", &fsop.PolicyCommand{Replaces: policy.Version, Exports: next})
	return exports.Policy(o.Cluster, &fsop.Policy{Exports: wanted}).Exports, version, err
}

// frontEndIDs returns the numbers of gateways and replicas, each once.
func (o *Operator) frontEndIDs(names []string) (ids []fsop.FrontEnd, err error) {
	homes, err := o.frontEnds()
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		if homes[name] == "" {
			return nil, noFrontEnd(name)
		}
		id, _ := o.Cluster.FrontEnd(name)
		if !slices.Contains(ids, fsop.FrontEnd(id)) {
			ids = append(ids, fsop.FrontEnd(id))
		}
	}
	return ids, nil
}

// Gateways returns the names of the gateways that the replicas accept.
func (o *Operator) Gateways() (names []string, err error) {
	clients, err := o.Clients()
	for _, c := range clients {
		if c.IsGateway() {
			names = append(names, c.Name)
		}
	}
	return names, err
}

// ShareGateways lets networks use all gateways as their own hosts may, with the squashing of a flag.
// Where a gateway serves a network already, only the squashing changes, and only by a flag.
func (o *Operator) ShareGateways(networks []string, squash string) error {
	names, err := o.Gateways()
	if err != nil {
		return err
	}
	ids, err := o.frontEndIDs(names)
	if err != nil {
		return err
	}
	return o.changeExports(func(all []fsop.Export) []fsop.Export {
		if squash != "" {
			all = exports.Resquash(all, ids, networks, squash)
		}
		return exports.Share(all, ids, networks, squash)
	})
}

// policyWith returns the policy in force, changed so that some front ends serve networks. It fails
// where that takes a command which names a directory.
func (o *Operator) policyWith(frontEnds, typed []string, squash string) (*fsop.Policy, error) {
	ids, err := o.frontEndIDs(frontEnds)
	if err != nil {
		return nil, err
	}
	networks, err := exports.Networks(typed)
	if err != nil {
		return nil, exit.With(exit.Usage, fmt.Errorf("--nfs-clients: %w", err))
	}
	policy, err := o.policy()
	if err != nil {
		return nil, err
	}
	if len(exports.Paths(policy.Exports)) == 1 {
		policy.Exports = exports.Share(policy.Exports, ids, networks, squash)
	}
	if squash != "" {
		policy.Exports = exports.Resquash(policy.Exports, ids, networks, squash)
	}
	for _, network := range networks {
		if !slices.ContainsFunc(ids, func(id fsop.FrontEnd) bool { return exports.Serves(policy.Exports, id, network) }) {
			return nil, fmt.Errorf("no export there is open to %s, so nothing has changed. To admit it: %s export-policy allow --front-end %s --nfs-clients %[1]s --export PATH",
				network, terminal.OwnName(), terminal.Quote(strings.Join(frontEnds, ",")))
		}
	}
	return policy, nil
}
