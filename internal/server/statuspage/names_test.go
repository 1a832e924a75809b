package statuspage

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"bfsd/internal/cluster/verdict"
	"bfsd/internal/server/activity"
	"bfsd/internal/test/kit"
	"bfsd/replica/config"
	"bfsd/replica/observe"
)

// namedReplica has a secret, or an address in 10.66/16, wherever an answer can have a name. Its
// answers share their memory, as those of a real replica may.
type namedReplica struct {
	status observe.Status
	rates  activity.Rates
}

func newNamedReplica() *namedReplica {
	return &namedReplica{
		status: observe.Status{
			AddedGateways: []observe.GatewayName{{ID: 100, Name: "secret"}},
			Active:        true, Machines: []string{"secret"}, Overruled: []string{"client secret"},
			SharedKeys: []observe.SharedKey{{Served: "10.66.0.1:1", Refused: "10.66.0.2:1"}},
			Gateways:   []observe.Gateway{{ID: 100, Host: "10.66.0.3", NFS: "10.66.0.3:12049", Open: true, Refuses: "secret"}},
			Files:      &observe.FileUse{Snapshots: []observe.Snapshot{{Name: "secret"}}, Surplus: &observe.Surplus{Snapshots: []string{"secret"}}},
		},
		rates: activity.Rates{Rows: []activity.Row{{Caller: activity.Caller{Gateway: "secret", Machine: "10.66.0.4"}, Counts: activity.Counts{Reads: 1}}}},
	}
}

func (r *namedReplica) Status(context.Context) (observe.Status, error) { return r.status, nil }

func (r *namedReplica) Watch(context.Context) (observe.Report, error) {
	return observe.Report{Status: r.status}, nil
}

func (r *namedReplica) Top(context.Context) (activity.Report, error) {
	return activity.Report{Cluster: new(config.Cluster).ID.String(), Rates: r.rates}, nil
}

// namedAddress serves all paths of a namedReplica's status address.
func namedAddress(cluster *config.Cluster) http.Handler {
	replica := newNamedReplica()
	cfg := Config{Cluster: cluster, Log: slog.New(slog.DiscardHandler)}
	cfg.Fetch = func(_ context.Context, id int) (observe.Report, error) {
		if id == 3 {
			return observe.Report{}, errors.New("secret.example is down")
		}
		report := observe.Report{Status: replica.status}
		report.Status.ID = uint32(id)
		return report, nil
	}
	cfg.Diagnose = func(context.Context, *config.Cluster, time.Duration) Diagnosis {
		v := verdict.Judge(0, make([]*observe.Status, 4))
		v.Replicas[3].Why = "does not answer: secret.example is unknown"
		return Diagnosis{
			Verdict: v, Circumstances: verdict.Circumstances{Gateways: []string{"secret"}},
			Findings: []Finding{{Severity: "wrong", About: "secret", What: "secret", Advice: "secret"}},
			Gateways: []Gateway{{ID: 100, Name: "secret", Host: "10.66.0.3", NFS: "10.66.0.3:12049"}},
		}
	}
	metric := prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "bfsd_test"}, []string{"export", "gateway", "machine", "name", "snapshots", "kind"})
	metric.WithLabelValues("/secret", "secret", "10.66.0.4", "secret", "secret", "read").Set(7)
	registry := prometheus.NewRegistry()
	registry.MustRegister(metric)
	mux := http.NewServeMux()
	HandleReplica(mux, cfg, replica)
	mux.Handle("/", Handler(cfg))
	mux.Handle("/metrics", metricsHandler(cluster, registry))
	return mux
}

func hasNames(text string) bool {
	return strings.Contains(text, "secret") || strings.Contains(text, "10.66.") || strings.Contains(text, ".example")
}

func TestOtherHostsSeeNamesOnlyWithTheToken(t *testing.T) {
	cluster, other := testCluster(4), testCluster(4)
	other.Seed[0] = 1
	h := namedAddress(cluster)
	local := context.WithValue(t.Context(), http.LocalAddrContextKey, &net.TCPAddr{IP: net.ParseIP("192.0.2.1")})
	for path, stays := range map[string]string{
		"/status": `"nfs":"0.0.0.0:12049","open":true`, "/api/replica": `"id":100`, "/api/top": `"reads":1`, "/api/cluster": `"severity":"wrong"`, "/metrics": `kind="read"`,
	} {
		for _, c := range []struct {
			from, token string
			names       bool
		}{
			{"192.0.2.2:1", "", false},
			{"192.0.2.2:1", Token(other), false},
			{"192.0.2.2:1", Token(cluster), true}, // the answers before it have not changed the original
			{"192.0.2.1:1", "", true},
			{"[::1]:1", "", true},
		} {
			w := httptest.NewRecorder()
			r := httptest.NewRequestWithContext(local, http.MethodGet, "http://192.0.2.1"+path, nil)
			r.RemoteAddr = c.from
			r.Header.Set("Authorization", "Bearer "+c.token)
			h.ServeHTTP(w, r)
			got := w.Body.String()
			if hasNames(got) != c.names || (!c.names && !strings.Contains(got, stays)) {
				t.Errorf("%s answers to %+v: %s", path, c, got)
			}
		}
	}
}

func TestThePageHidesTheBusiestHosts(t *testing.T) {
	p := nameFilter{testCluster(4)}.picture(Picture{Busiest: &newNamedReplica().rates})
	if row := p.Busiest.Rows[0]; hasNames(row.Gateway + row.Machine) {
		t.Errorf("the page shows %+v", row)
	}
}

func TestCommandsAndOtherMembersSendTheToken(t *testing.T) {
	cluster := testCluster(1)
	h := namedAddress(cluster)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.RemoteAddr = "192.0.2.2:1"
		h.ServeHTTP(w, r)
	}))
	defer server.Close()
	cluster.Replicas[0].Status = server.Listener.Addr().String()

	rates, err := askRates(t.Context(), server.Client(), cluster, 0, time.Minute)
	kit.Must(t, err)
	if rates.Rows[0].Gateway != "secret" {
		t.Errorf("top gets %+v", rates)
	}
	g := newGatherer(Config{Cluster: cluster})
	defer g.client.CloseIdleConnections()
	report, err := g.fetch(t.Context(), 0, cluster.Replicas[0].Status)
	kit.Must(t, err)
	if report.Status.Machines[0] != "secret" {
		t.Errorf("a page gets %q", report.Status.Machines)
	}
}
