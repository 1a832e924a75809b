package deploy_test

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/tier"
)

var metricName = regexp.MustCompile(`\bbfsd_[a-z0-9_]+`)

// documentedMetrics returns the names in docs/metrics.md, which a test in cmd/bfsd compares with running processes.
func documentedMetrics(t *testing.T) map[string]bool {
	t.Helper()
	known := map[string]bool{}
	for line := range strings.Lines(kit.Read(t, repoDir+"docs/metrics.md")) {
		if !strings.HasPrefix(line, "| `") {
			continue
		}
		name := metricName.FindString(line)
		known[name] = true
		if strings.Contains(line, "| histogram |") {
			for _, part := range []string{"_bucket", "_sum", "_count"} {
				known[name+part] = true
			}
		}
	}
	return known
}

// Alerts use only metrics that exist, and every alert has a unit test.
func TestRulesNameMetricsThatExist(t *testing.T) {
	known := documentedMetrics(t)
	rules, tests := kit.Read(t, deployDir+"prometheus/alerts.yml"), kit.Read(t, deployDir+"prometheus/alerts_test.yml")
	for _, m := range regexp.MustCompile(`(?m)^        expr: (.*)$`).FindAllStringSubmatch(rules, -1) {
		for _, name := range metricName.FindAllString(m[1], -1) {
			if !known[name] {
				t.Errorf("an alert looks at %s, which docs/metrics.md does not have: %s", name, m[1])
			}
		}
	}
	alerts := regexp.MustCompile(`- alert: (\w+)`).FindAllStringSubmatch(rules, -1)
	if len(alerts) == 0 {
		t.Fatal("no alerts were found")
	}
	for _, a := range alerts {
		if !regexp.MustCompile(`\b` + a[1] + `\b`).MatchString(tests) {
			t.Errorf("no unit test has the alert %s fire", a[1])
		}
	}
}

// promtool accepts the alert rules, and their unit tests pass at the shipped interval and at Prometheus's default.
func TestAlertRules(t *testing.T) {
	tier.Long(t)
	promtool := prereq.Program(t, "promtool")
	outputOf(t, promtool, "check", "rules", deployDir+"prometheus/alerts.yml")
	outputOf(t, promtool, "check", "config", "--syntax-only", deployDir+"prometheus/prometheus.yml")
	for _, interval := range []time.Duration{15 * time.Second, slowestScrape} {
		t.Run(interval.String(), func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			kit.Must(t, os.CopyFS(dir, os.DirFS(deployDir+"prometheus")))
			tests := filepath.Join(dir, "alerts_test.yml")
			kit.Write(t, tests, scrapedEvery(t, interval, kit.Read(t, tests)), 0o600)
			outputOf(t, promtool, "test", "rules", tests)
		})
	}
}

// A rate needs two samples, and is silently empty with fewer.
func TestEveryWindowHoldsTwoScrapes(t *testing.T) {
	window := regexp.MustCompile(`\[(\d+[smh])[]:]`)
	check := func(where, text string) {
		for _, m := range window.FindAllStringSubmatch(text, -1) {
			if duration(t, m[1]) < 2*slowestScrape {
				t.Errorf("%s has a window of %s", where, m[1])
			}
		}
	}
	for _, file := range []string{"prometheus/alerts.yml", "helm/bfsd/templates/monitoring.yaml"} {
		check(file, kit.Read(t, deployDir+file))
	}
	for _, panel := range dashboardPanels(t) {
		for _, target := range panel.Targets {
			check("the panel "+panel.Title, target.query(t))
		}
	}
}

type dashboardTarget struct{ Expr, Interval string }

// query has the shortest window that Grafana may choose: four times the target's interval, or else
// the data source's, which is 15 s whatever Prometheus does.
func (d dashboardTarget) query(t *testing.T) string {
	t.Helper()
	window := 4 * duration(t, cmp.Or(d.Interval, "15s"))
	return strings.ReplaceAll(d.Expr, "$__rate_interval", fmt.Sprintf("%.0fs", window.Seconds()))
}

type dashboardPanel struct {
	ID      int
	Type    string
	Title   string
	GridPos struct{ X, Y, W, H int }
	Targets []dashboardTarget
}

func dashboardPanels(t *testing.T) []dashboardPanel {
	t.Helper()
	var board struct {
		UID    string
		Panels []dashboardPanel
	}
	decode(t, []byte(kit.Read(t, deployDir+"grafana/bfsd.json")), &board)
	if board.UID == "" || len(board.Panels) < 10 {
		t.Fatalf("the dashboard has the uid %q and %d panels", board.UID, len(board.Panels))
	}
	return board.Panels
}

// The dashboard's panels have unique ids, do not overlap, and use only metrics that exist.
func TestDashboard(t *testing.T) {
	known, ids, taken := documentedMetrics(t), map[int]bool{}, map[[2]int]string{}
	for _, p := range dashboardPanels(t) {
		if ids[p.ID] {
			t.Errorf("panel %q: another one has the id %d", p.Title, p.ID)
		}
		ids[p.ID] = true
		for x := p.GridPos.X; x < p.GridPos.X+p.GridPos.W; x++ {
			for y := p.GridPos.Y; y < p.GridPos.Y+p.GridPos.H; y++ {
				if other := taken[[2]int{x, y}]; other != "" || x >= 24 {
					t.Fatalf("panel %q lies over %q or outside at %d, %d", p.Title, other, x, y)
				}
				taken[[2]int{x, y}] = p.Title
			}
		}
		if p.Type == "row" {
			continue
		}
		if len(p.Targets) == 0 {
			t.Errorf("panel %q shows nothing", p.Title)
		}
		for _, target := range p.Targets {
			for _, name := range metricName.FindAllString(target.Expr, -1) {
				if !known[name] {
					t.Errorf("panel %q asks for %s, which docs/metrics.md does not have", p.Title, name)
				}
			}
		}
	}
}
