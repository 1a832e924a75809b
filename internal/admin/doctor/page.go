package doctor

import (
	"context"
	"slices"
	"time"

	"bfsd/internal/server/statuspage"
	"bfsd/replica/config"
)

// findingMax limits the characters of a finding on the page, because a faulty replica wrote some.
const findingMax = 1000

// ForPage makes the checks of the configuration and the group for a status page. path is the
// cluster file's.
func ForPage(path string) statuspage.Diagnose {
	return func(ctx context.Context, cluster *config.Cluster, timeout time.Duration) statuspage.Diagnosis {
		x := &examination{Options: Options{Config: path, Timeout: timeout}, cluster: cluster, machine: thisMachine()}
		x.configuration()
		d := statuspage.Diagnosis{Gateways: x.group(ctx).gatewayRows(cluster)}
		for _, severity := range []Severity{Wrong, Warning} {
			for _, f := range x.findings {
				if f.Severity == severity {
					what := []rune(f.What)
					d.Findings = append(d.Findings, statuspage.Finding{
						Severity: string(severity), About: f.About, What: string(what[:min(len(what), findingMax)]), Advice: f.Advice,
					})
				}
			}
		}
		return d
	}
}

// The states of a gateway that has no link.
const (
	notConnected = "not connected"
	revoked      = "revoked"
)

// gatewayRows lists the linked gateways, then the others of cluster.toml.
func (s Report) gatewayRows(cluster *config.Cluster) (rows []statuspage.Gateway) {
	linked := s.gateways(cluster)
	for _, g := range linked {
		state := "connected"
		if len(g.unlinked) > cluster.F() {
			state = "too few links"
		}
		rows = append(rows, statuspage.Gateway{ID: g.ID, Name: g.name, State: state, Host: g.Host, NFS: g.NFS, Clients: g.clients(), Linked: g.linked})
	}
	absent := "unknown"
	if nobody, _ := s.agree(nil, cluster.F()); len(nobody.unlinked) >= cluster.Quorum() {
		absent = notConnected
	}
	for _, c := range cluster.Clients {
		if c.IsGateway() && !slices.ContainsFunc(linked, func(g gateway) bool { return g.ID == uint32(c.ID) }) {
			row := statuspage.Gateway{ID: uint32(c.ID), Name: c.Name, State: absent}
			if s.Revoked(row.ID) {
				row.State = revoked
			}
			rows = append(rows, row)
		}
	}
	return rows
}

func (g *gateway) clients() string {
	switch {
	case g.Local:
		return "its own machine"
	case !g.Open:
		return "machines in the export policy"
	}
	return "every machine"
}
