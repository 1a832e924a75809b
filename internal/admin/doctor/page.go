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
		x := &examination{Options: Options{Config: path, Timeout: timeout}, cluster: cluster, machine: thisMachine(), forPage: true}
		x.configuration()
		report := x.group(ctx)
		d := statuspage.Diagnosis{Verdict: report.Verdict, Circumstances: report.circumstances(cluster), Gateways: report.gatewayRows(cluster)}
		slices.SortStableFunc(x.findings, func(a, b Finding) int { return urgency(b) - urgency(a) })
		for _, f := range x.findings {
			if f.Severity == Fine {
				break
			}
			what := []rune(f.What)
			d.Findings = append(d.Findings, statuspage.Finding{
				Severity: string(f.Severity), About: f.About, What: string(what[:min(len(what), findingMax)]), Advice: f.Advice,
			})
		}
		return d
	}
}

// urgency is highest for the finding that the file system is unavailable.
func urgency(f Finding) int {
	if f.Severity == Wrong && f.About == aboutGroup {
		return 3
	}
	return slices.Index([]Severity{Fine, Warning, Wrong}, f.Severity)
}

// The states of a gateway that has no link.
const (
	notConnected = "not connected"
	revoked      = "revoked"
)

// gatewayRows lists the linked gateways, then the others.
func (s Report) gatewayRows(cluster *config.Cluster) (rows []statuspage.Gateway) {
	linked := s.gateways(cluster)
	for _, g := range linked {
		row := statuspage.Gateway{ID: g.ID, Name: g.name, State: "connected", Host: g.Host, NFS: g.NFS, Clients: g.clients(), Linked: g.linked}
		if len(g.unlinked) > cluster.F() {
			row.State, row.MountsHang = "too few links", true
		}
		rows = append(rows, row)
	}
	lost := listedByMore(s, cluster.F(), func(r *Replica) []uint32 { return r.LostGateways })
	absent := "unknown"
	if nobody, _ := s.agree(nil, cluster.F()); len(nobody.unlinked) >= cluster.Quorum() {
		absent = notConnected
	}
	for _, c := range s.withAddedGateways(cluster).Clients {
		if c.IsGateway() && !slices.ContainsFunc(linked, func(g gateway) bool { return g.ID == uint32(c.ID) }) {
			row := statuspage.Gateway{ID: uint32(c.ID), Name: c.Name, State: absent}
			if s.Revoked(row.ID) {
				row.State = revoked
			}
			row.MountsHang = row.State == notConnected && slices.Contains(lost, row.ID)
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
