package deploy_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/prereq"
)

// speedup divides the durations of the shipped configuration. It leaves a scrape half a second,
// which a loaded machine needs.
const speedup = 30

var (
	promDuration = regexp.MustCompile(`(_interval: |for: |\[)(\d+[smh])\b`)
	promSeconds  = regexp.MustCompile(`(_seconds\{[^}]*\} > \d+)`)
)

// speedUp shortens intervals, waits, ranges, and the thresholds of gauges that count seconds.
func speedUp(t *testing.T, text string) string {
	t.Helper()
	text = promSeconds.ReplaceAllString(text, fmt.Sprint("$1 / ", speedup))
	return promDuration.ReplaceAllStringFunc(text, func(match string) string {
		m := promDuration.FindStringSubmatch(match)
		d, err := time.ParseDuration(m[2])
		kit.Must(t, err)
		return fmt.Sprintf("%s%dms", m[1], d.Milliseconds()/speedup)
	})
}

// promServer is a real Prometheus with the shipped configuration.
type promServer struct {
	t      *testing.T
	server *harness.Server
	client *http.Client
}

const promAddress = "127.0.0.1:9090" // in the cluster's namespace

// startPrometheus takes the operator's edits of the configuration, as pairs of old and new text.
func (c *shippedCluster) startPrometheus(edits ...string) *promServer {
	c.t.Helper()
	dir := c.t.TempDir()
	for _, name := range []string{"prometheus.yml", "alerts.yml"} {
		text := exampleHosts.Replace(speedUp(c.t, kit.Read(c.t, deployDir+"prometheus/"+name)))
		kit.Write(c.t, filepath.Join(dir, name), strings.NewReplacer(edits...).Replace(text), 0o600)
	}
	server := c.launch(prereq.Program(c.t, "prometheus"), []string{
		"--config.file", filepath.Join(dir, "prometheus.yml"), "--storage.tsdb.path", filepath.Join(dir, "data"),
		"--web.listen-address", promAddress, "--log.level", "warn",
	}, nil)
	transport := &http.Transport{DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) {
		return c.ns.Dial(ctx, addr)
	}}
	c.t.Cleanup(transport.CloseIdleConnections)
	return &promServer{c.t, server, &http.Client{Transport: transport, Timeout: harness.Patience}}
}

type promSample struct {
	Metric map[string]string
	Value  [2]any // time and number
}

// query returns the present samples of an expression. It leaves out NaN, as Grafana's graphs do.
func (p *promServer) query(expr string) ([]promSample, error) {
	r, err := p.client.PostForm("http://"+promAddress+"/api/v1/query", url.Values{"query": {speedUp(p.t, expr)}})
	if err != nil {
		return nil, err
	}
	defer r.Body.Close()
	var answer struct {
		Error string
		Data  struct{ Result []promSample }
	}
	if err := json.NewDecoder(r.Body).Decode(&answer); err != nil {
		return nil, fmt.Errorf("%s: %w", r.Status, err)
	}
	if answer.Error != "" {
		return nil, errors.New(answer.Error)
	}
	return slices.DeleteFunc(answer.Data.Result, func(s promSample) bool { return s.Value[1] == "NaN" }), nil
}

// await waits until an expression has a sample.
func (p *promServer) await(expr string) {
	p.t.Helper()
	p.awaitWhile(func() {}, expr)
}

// awaitWhile repeats work until an expression has a sample.
func (p *promServer) awaitWhile(work func(), expr string) {
	p.t.Helper()
	harness.Await(p.t, expr, func() bool {
		select {
		case <-p.server.Ended:
			p.t.Fatalf("Prometheus has ended: %v", p.server.Err)
		default:
		}
		if found, err := p.query(expr); err == nil && len(found) > 0 {
			return true
		}
		work()
		return false
	}, func() string {
		_, err := p.query(expr)
		alerts, alertsErr := p.query("ALERTS")
		return fmt.Sprintf("empty (error: %v), with the alerts %v", errors.Join(err, alertsErr), alerts)
	})
}

// never fails the test if an alert with these labels has been pending or firing since the start.
func (p *promServer) never(labels string) {
	p.t.Helper()
	if found, err := p.query("count_over_time(ALERTS{" + labels + "}[24h])"); err != nil || len(found) > 0 {
		p.t.Errorf("false alerts: %v (error: %v)", found, err)
	}
}

// firing selects an alert while it fires. labels may be empty.
func firing(alert, labels string) string {
	return fmt.Sprintf(`ALERTS{alertstate="firing",alertname=%q,%s}`, alert, exampleHosts.Replace(labels))
}
