package doctor

import (
	"fmt"
	"maps"
	"slices"

	"bfsd/internal/base/terminal"
	"bfsd/replica/config"
	"bfsd/replica/observe"
	"bfsd/replica/wire"
)

// gateway is what f+1 replicas, so at least one correct one, say of a gateway.
type gateway struct {
	observe.Gateway
	name             string
	linked, unlinked []uint32 // replicas; those that do not tell are in neither
}

// gateways lists the gateways that f+1 replicas describe alike, by number. A gateway that works has
// links to 2f+1, so f liars can neither hide nor invent one.
func (s Report) gateways(cluster *config.Cluster) (list []gateway) {
	said := map[uint32]map[uint32]observe.Gateway{} // by gateway, then by replica
	for _, r := range s.Replicas {
		for _, g := range r.Gateways {
			if said[g.ID] == nil {
				said[g.ID] = map[uint32]observe.Gateway{}
			}
			said[g.ID][r.ID] = g
		}
	}
	named := s.withAddedGateways(cluster)
	for _, id := range slices.Sorted(maps.Keys(said)) {
		if g, ok := s.agree(said[id], cluster.F()); ok {
			g.name = named.FrontEndName(wire.ClientID(id))
			list = append(list, g)
		}
	}
	return list
}

// withAddedGateways returns a copy of cluster that also lists the gateways which its file lacks, by
// the names that f+1 replicas give them. They have no keys.
func (s Report) withAddedGateways(cluster *config.Cluster) *config.Cluster {
	witnesses := map[observe.GatewayName]int{}
	added := map[wire.ClientID]string{}
	for _, r := range s.Replicas {
		counted := map[observe.GatewayName]bool{} // a faulty replica may repeat itself
		for _, g := range r.AddedGateways {
			if !counted[g] {
				witnesses[g]++
			}
			counted[g] = true
			if witnesses[g] > cluster.F() {
				added[wire.ClientID(g.ID)] = g.Name
			}
		}
	}
	for _, c := range cluster.Clients {
		delete(added, c.ID)
	}
	named := *cluster
	named.Clients = slices.Clone(cluster.Clients)
	for _, id := range slices.Sorted(maps.Keys(added)) {
		named.Clients = append(named.Clients, config.Client{ID: id, Name: added[id]})
	}
	return &named
}

// agree combines the replicas' words about one gateway. Host stays empty if they see it at
// different addresses.
func (s Report) agree(said map[uint32]observe.Gateway, f int) (g gateway, ok bool) {
	alike, hosts, host := map[observe.Gateway]int{}, map[string]int{}, ""
	for _, r := range s.Replicas {
		word, linked := said[r.ID]
		if !linked {
			if r.listsAllGateways() {
				g.unlinked = append(g.unlinked, r.ID)
			}
			continue
		}
		g.linked = append(g.linked, r.ID)
		if hosts[word.Host]++; hosts[word.Host] > f {
			host = word.Host
		}
		word.Host, word.Liars, word.Stalled = "", 0, false
		if alike[word]++; alike[word] > f && !g.Open {
			g.Gateway, ok = word, true
		}
	}
	g.Host = host
	return g, ok
}

func (r *Replica) listsAllGateways() bool {
	return r.Gateways != nil && len(r.Gateways) < observe.GatewaysMax
}

// KnowsGateways reports whether a quorum has told of its gateways, and judged them by its state.
func (s Report) KnowsGateways(f int) bool {
	told := s.where(func(r *Replica) bool { return r.Gateways != nil && !r.Fetching })
	return len(told) > 2*f
}

const openGatewayAdvice = "Unless that is meant, limit it to its own host and the networks that mount it: bfsd export-policy close --front-end %s --nfs-clients NETWORK"

// OpenGateways reports the running gateways that serve every machine of a network.
func (s Report) OpenGateways(cluster *config.Cluster) (found []Finding) {
	for _, g := range s.gateways(cluster) {
		if !g.Open || g.NFS == "" { // gateways before 0.4 tell no address, and count as open
			continue
		}
		what := fmt.Sprintf("anybody who reaches its NFS address %s can use the files: the export policy allows every client host, and NFS asks for no key", g.NFS)
		found = append(found, Finding{Severity: Warning, About: g.about(), What: what, Advice: fmt.Sprintf(openGatewayAdvice, terminal.Quote(g.name))})
	}
	return found
}

func (g *gateway) about() string { return "gateway " + terminal.Quote(g.name) }

// gatewayFaults reports gateways that are open, lack links to running replicas, or have stopped.
func (s Report) gatewayFaults(cluster *config.Cluster) []Finding {
	found := s.OpenGateways(cluster)
	for _, g := range s.gateways(cluster) {
		if len(g.unlinked) == 0 {
			continue
		}
		what := "it has no connection to " + numbered(g.unlinked)
		if len(g.unlinked) > cluster.F() {
			what += ", so its calls wait"
		}
		found = append(found, Finding{Severity: Warning, About: g.about(), What: what, Advice: "If that lasts, run bfsd doctor on its machine: it needs the peer port of every replica."})
	}
	for _, g := range s.gatewayRows(cluster) {
		if g.State != notConnected || !g.MountsHang {
			continue
		}
		name := terminal.Quote(g.Name)
		found = append(found, Finding{
			Severity: Warning, About: "gateway " + name, What: "it is not connected any more, so its mounts hang",
			Advice: "Start it, unless its machine is meant to be off. If it runs, run bfsd doctor there. If it is gone for good: bfsd gateway remove " + name,
		})
	}
	return found
}
