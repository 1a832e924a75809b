package statuspage

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"bfsd/internal/cluster/verdict"
	"bfsd/internal/server/activity"
	"bfsd/replica/config"
	"bfsd/replica/observe"
)

// A status address tells the names of snapshots, exports, gateways and hosts only to those who can
// read cluster.toml: to its own host, and to requests with the token that derives from that file.
// Others get a pseudonym for each name. It is the same on all members, so that their answers can
// still be compared, and alerts still fire.

// Token returns the bearer token for a cluster's status addresses. It derives from the seed, which
// no port tells without a key.
func Token(cluster *config.Cluster) string { return hex.EncodeToString(derive(cluster, "token")[:16]) }

func derive(cluster *config.Cluster, text string) []byte {
	mac := hmac.New(sha256.New, slices.Concat(cluster.ID[:], cluster.Seed[:]))
	mac.Write([]byte("bfsd status " + text))
	return mac.Sum(nil)
}

// maySeeNames reports whether a request has the token, or comes from this host.
func maySeeNames(cluster *config.Cluster, r *http.Request) bool {
	token := strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
	if hmac.Equal([]byte(token), []byte(Token(cluster))) {
		return true
	}
	from, err := netip.ParseAddrPort(r.RemoteAddr)
	if err != nil {
		return false
	}
	local, _ := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	return from.Addr().IsLoopback() || (local != nil && from.Addr() == local.AddrPort().Addr().Unmap())
}

// hiddenText stands for free text, which may contain any name.
const hiddenText = "(hidden from other hosts)"

// nameFilter takes the names out of answers. Its methods return copies, because their arguments
// share memory with the answers to other requests.
type nameFilter struct{ cluster *config.Cluster }

// pseudonym keeps "", which stands for no name.
func (f nameFilter) pseudonym(name string) string {
	if name == "" {
		return ""
	}
	return "hidden-" + hex.EncodeToString(derive(f.cluster, "name "+name)[:6])
}

func (f nameFilter) pseudonyms(names []string) []string {
	return editEach(names, func(name *string) { *name = f.pseudonym(*name) })
}

// editEach returns an edited copy of a list; nil for nil.
func editEach[T any](list []T, edit func(*T)) []T {
	list = slices.Clone(list)
	for i := range list {
		edit(&list[i])
	}
	return list
}

func hideText(text *string) {
	if *text != "" {
		*text = hiddenText
	}
}

// withoutHost replaces the host of an address by the unspecified one, unless it is loopback.
func withoutHost(addr string) string {
	parsed, err := netip.ParseAddrPort(addr)
	switch {
	case err != nil:
		return ""
	case parsed.Addr().IsLoopback():
		return addr
	}
	return netip.AddrPortFrom(netip.IPv4Unspecified(), parsed.Port()).String()
}

func (f nameFilter) snapshots(list []observe.Snapshot) []observe.Snapshot {
	return editEach(list, func(s *observe.Snapshot) { s.Name = f.pseudonym(s.Name) })
}

func (f nameFilter) status(s observe.Status) observe.Status {
	s.Machines = f.pseudonyms(s.Machines)
	s.AddedGateways = editEach(s.AddedGateways, func(g *observe.GatewayName) { g.Name = f.pseudonym(g.Name) })
	s.Overruled = editEach(s.Overruled, hideText)
	s.SharedKeys = editEach(s.SharedKeys, func(k *observe.SharedKey) {
		k.Served = f.pseudonym(k.Served)
		k.Refused = f.pseudonym(k.Refused)
	})
	s.Gateways = editEach(s.Gateways, func(g *observe.Gateway) {
		g.Host = f.pseudonym(g.Host)
		g.NFS = withoutHost(g.NFS)
		hideText(&g.Refuses)
	})
	if s.Files == nil {
		return s
	}
	s.Files = new(*s.Files)
	s.Files.Snapshots = f.snapshots(s.Files.Snapshots)
	if surplus := s.Files.Surplus; surplus != nil {
		s.Files.Surplus = &observe.Surplus{Snapshots: f.pseudonyms(surplus.Snapshots), Bytes: surplus.Bytes}
	}
	return s
}

func (f nameFilter) report(r observe.Report) observe.Report {
	r.Status = f.status(r.Status)
	return r
}

func (f nameFilter) rates(r activity.Rates) activity.Rates {
	r.Rows = editEach(r.Rows, func(row *activity.Row) {
		row.Gateway = f.pseudonym(row.Gateway)
		row.Machine = f.pseudonym(row.Machine)
	})
	return r
}

func (f nameFilter) top(r activity.Report) activity.Report {
	r.Rates = f.rates(r.Rates)
	return r
}

// picture also hides the replicas' addresses, since a gateway may be in any network.
func (f nameFilter) picture(p Picture) Picture {
	p.Circumstances.Gateways = f.pseudonyms(p.Circumstances.Gateways)
	p.Verdict.Replicas = editEach(p.Verdict.Replicas, func(r *verdict.Replica) {
		if r.Is(verdict.Down, verdict.Unresolved, verdict.Foreign) { // the reason may quote an error
			r.Why = "is " + string(r.State)
		}
	})
	p.summarise()
	p.Snapshots = f.snapshots(p.Snapshots)
	p.Findings = editEach(p.Findings, func(found *Finding) {
		*found = Finding{Severity: found.Severity, About: "finding", What: hiddenText, Advice: "Run bfsd doctor."}
	})
	p.Gateways = editEach(p.Gateways, func(g *Gateway) {
		g.Name = f.pseudonym(g.Name)
		g.Host = f.pseudonym(g.Host)
		g.NFS = withoutHost(g.NFS)
	})
	p.Replicas = editEach(p.Replicas, func(r *Replica) {
		r.Address, r.Page = f.pseudonym(r.Address), ""
		r.Status = f.status(r.Status)
		hideText(&r.Error)
	})
	if p.Busiest != nil {
		p.Busiest = new(f.rates(*p.Busiest))
	}
	return p
}

// nameLabels are the labels of metrics whose values are names.
var nameLabels = []string{"export", "gateway", "machine", "name", "snapshots"}

func (f nameFilter) metrics(all prometheus.Gatherer) prometheus.Gatherer {
	return prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) {
		families, err := all.Gather()
		for _, family := range families {
			for _, m := range family.GetMetric() {
				m.Label = editEach(m.GetLabel(), f.hideLabel) // the collector keeps its labels
			}
		}
		return families, err
	})
}

func (f nameFilter) hideLabel(label **dto.LabelPair) {
	name, value := (*label).GetName(), (*label).GetValue()
	if slices.Contains(nameLabels, name) {
		*label = &dto.LabelPair{Name: &name, Value: new(f.pseudonym(value))}
	}
}
