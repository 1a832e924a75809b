package deploy_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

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

// promtool accepts the alert rules, and their unit tests pass.
func TestAlertRules(t *testing.T) {
	tier.Long(t)
	promtool, dir := prereq.Program(t, "promtool"), t.TempDir()
	if err := os.CopyFS(dir, os.DirFS(deployDir+"prometheus")); err != nil {
		t.Fatal(err)
	}
	// The tests simulate hours, and most of their series have one sample a minute.
	tests := strings.Replace(kit.Read(t, deployDir+"prometheus/alerts_test.yml"), "evaluation_interval: 15s", "evaluation_interval: "+tier.Stretch("1m", "15s"), 1)
	if err := os.WriteFile(filepath.Join(dir, "alerts_test.yml"), []byte(tests), 0o600); err != nil {
		t.Fatal(err)
	}
	outputOf(t, promtool, "check", "rules", filepath.Join(dir, "alerts.yml"))
	outputOf(t, promtool, "check", "config", "--syntax-only", filepath.Join(dir, "prometheus.yml"))
	outputOf(t, promtool, "test", "rules", filepath.Join(dir, "alerts_test.yml"))
}

type dashboardPanel struct {
	ID      int
	Type    string
	Title   string
	GridPos struct{ X, Y, W, H int }
	Targets []struct{ Expr string }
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
