package dump

import (
	"fmt"
	"slices"
	"strings"

	"bfsd/fsstate"
	"bfsd/fsstate/fsop"
	"bfsd/internal/base/exit"
	"bfsd/internal/base/terminal"
	"bfsd/internal/cluster/clusterdir"
	"bfsd/internal/cluster/exports"
	"bfsd/replica/config"
)

// admitOnly limits the exports of a restored state to the hosts that the command names, and to each
// front end's own. The backup cannot know who has been revoked since. level is the backup's.
func admitOnly(plan clusterdir.Plan, machines []string, level fsop.FeatureLevel, old, cluster *config.Cluster, state *fsstate.FS) (notes []string, err error) {
	networks, err := exports.Networks(plan.NFSClients)
	if err != nil {
		return nil, fmt.Errorf("--nfs-clients: %w", err)
	}
	policy := exports.State(cluster, exportsOf(cluster, state)) // with everybody spelled out
	certified := exports.CertifiedNames(policy)
	for _, name := range machines {
		if !slices.Contains(certified, name) {
			return nil, exit.With(exit.Usage, fmt.Errorf("--machines: the backup authorizes no client host %s, only these: %s", terminal.Quote(name), strings.Join(certified, ", ")))
		}
	}
	if level < fsop.LevelClosed && exports.Undecided(policy) {
		policy, err = exports.Decide(policy, exports.Decision{FrontEnds: frontEndsOf(cluster)})
		notes = append(notes, "entries of an earlier release now serve fewer front ends, as after bfsd export-policy upgrade: check bfsd export-policy show")
	}
	if err != nil {
		return nil, err
	}
	policy, dropped := exports.OnlyHosts(policy, networks, machines)
	if len(dropped) > 0 {
		notes = append(notes, "the backup also admits these client hosts, but --machines and --nfs-clients do not name them, so they are refused: "+strings.Join(dropped, ", "))
	}
	if len(machines) > 0 {
		notes = append(notes, "hosts with certificates wait until their front ends have certificates: copy each old directory tls beside the new key, "+
			"or copy the directory authority beside the new operator's key and repeat bfsd tls enable")
	}
	policy, closing := closeReplicas(plan, networks, old, cluster, policy)
	return append(notes, closing...), state.Reexport(policy)
}

// closeReplicas limits the exports to the plan's gateways and NFS clients, as bfsd export-policy
// close does, if the plan names such clients or the replicas come onto a network.
func closeReplicas(plan clusterdir.Plan, networks []string, old, cluster *config.Cluster, policy []fsop.Export) (_ []fsop.Export, notes []string) {
	if len(networks) == 0 && !exports.Exposes(old, cluster) {
		return policy, nil
	}
	all := frontEndsOf(cluster)
	isServed := func(network string) bool {
		return slices.ContainsFunc(all, func(f fsop.FrontEnd) bool { return exports.Serves(policy, f, network) })
	}
	if len(exports.Paths(policy)) == 1 { // a network that the backup knows gets no more than it had
		policy = exports.Share(policy, all[:cluster.N()], slices.DeleteFunc(slices.Clone(networks), isServed), plan.Squash)
	}
	if plan.Squash != "" {
		policy = exports.Resquash(policy, all, networks, plan.Squash)
	}
	open := exports.Policy(cluster, &fsop.Policy{Exports: policy}).Exports
	policy = exports.State(cluster, exports.ForGateways(open, plan.Gateways, cluster.N(), networks))
	if len(networks) == 0 {
		return policy, []string{"only gateways serve the files: the old replicas were not on a network, and the export policy may have relied on that"}
	}
	for _, network := range networks {
		if !isServed(network) {
			notes = append(notes, "WARNING: the backup's export policy has nothing for "+network+" of --nfs-clients; bfsd export-policy allow changes that")
		}
	}
	return policy, notes
}

// frontEndsOf returns the replicas, and then the gateways.
func frontEndsOf(cluster *config.Cluster) (all []fsop.FrontEnd) {
	for _, r := range cluster.Replicas {
		all = append(all, fsop.FrontEnd(r.ID))
	}
	for _, c := range cluster.Clients {
		if c.IsGateway() {
			all = append(all, fsop.FrontEnd(c.ID))
		}
	}
	return all
}
