//go:build byzantine

package server_test

import (
	"fmt"
	"maps"
	"net/http"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"bfsd/internal/admin/doctor"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/prereq"
)

// scene is what an operator sees of a group with faults.
type scene struct {
	faults  []string // of the first replicas
	report  doctor.Report
	scrapes []string // by replica; "" if it does not answer
}

func (s *site) look(faults []string) scene {
	seen := scene{faults: faults, report: doctor.AskOver(s.t.Context(), s.Dial, s.Cluster, time.Second)}
	seen.scrapes = make([]string, len(s.Replicas))
	for id, m := range s.Replicas {
		if m.Running() {
			_, seen.scrapes[id] = m.Get("/metrics")
		}
	}
	return seen
}

// count returns how many replicas have one of these faults.
func (c scene) count(faults ...string) (n int) {
	for _, fault := range c.faults {
		if slices.Contains(faults, fault) {
			n++
		}
	}
	return n
}

// broken is the number of replicas that cannot count. A wiped one recovers if the group serves.
func (c scene) broken() int {
	n := c.count("behind", "dead", "lying", "frozen", "hung")
	if !c.report.Verdict.Serves() {
		n += c.count("wiped")
	}
	return n
}

// expectText checks what bfsd status prints, and the probes.
func (c scene) expectText(t *testing.T, s *site) {
	t.Helper()
	n := len(s.Replicas)
	want := []string{fmt.Sprintf("%d of %d replicas up, ", n-c.count("dead", "frozen"), n)}
	switch spare := s.Cluster.F() - c.broken(); {
	case spare > 0:
		want[0] += fmt.Sprint(spare, " more may fail")
	case spare == 0:
		want[0] += "none of them may fail"
	case c.count("lying") == 0: // it takes a quorum to expose a liar
		want[0] += fmt.Sprint(-spare, " more needed")
	}
	for id, fault := range c.faults {
		says := map[string]string{
			"dead": "does not answer", "frozen": "accepts connections, but does not answer", "hung": "hangs: its disk", "full": "has only 0 bytes left",
		}
		if says[fault] != "" {
			want = append(want, fmt.Sprintf("replica %d %s", id, says[fault]))
		}
		if fault != "hung" {
			continue
		}
		if code, why := s.Replicas[id].Get("/readyz"); code != http.StatusServiceUnavailable || !strings.Contains(why, "its disk") {
			t.Errorf("the probe of a replica whose disk hangs gets %d: %s", code, why)
		}
	}
	var text strings.Builder
	s.Must(c.report.Print(&text, s.Cluster, s.Config()))
	for _, part := range want {
		if !strings.Contains(text.String(), part) {
			t.Errorf("the status lacks %q:\n%s", part, &text)
		}
	}
}

// expectAlerts checks which of the shipped alerts fire if the scene stays as it is.
func (c scene) expectAlerts(t *testing.T) {
	promtool := prereq.Program(t, "promtool")
	f := (len(c.scrapes) - 1) / 3
	firing := map[string]int{
		"BfsdReplicaDown": c.count("dead", "frozen"), "BfsdDiskHangs": c.count("hung"), "BfsdDiskFull": c.count("full"),
		"BfsdReplicaHangs": 0, "BfsdNoFaultLeft": 0, "BfsdQuorumLost": 0,
	}
	switch {
	case c.broken() == f:
		firing["BfsdNoFaultLeft"] = 1
	case c.broken() > f:
		firing["BfsdQuorumLost"] = 1
	}
	rules := must(filepath.Abs("../../deploy/prometheus/alerts.yml"))(t)
	var test strings.Builder
	fmt.Fprintf(&test, "rule_files: [%q]\ntests:\n- interval: 1m\n  input_series:\n%s  promql_expr_test:\n", rules, c.series(kit.Read(t, rules)))
	expect := func(expr string, value int) {
		fmt.Fprintf(&test, "  - {expr: %q, eval_time: 7m, exp_samples: [{labels: '{}', value: %d}]}\n", expr, value)
	}
	for _, name := range slices.Sorted(maps.Keys(firing)) {
		expect(fmt.Sprintf(`count(ALERTS{alertstate="firing",alertname=%q}) or vector(0)`, name), firing[name])
	}
	expect("sum(bfsd:replicas_missing + bfsd:replicas_faulty)", c.broken()) // the number in BfsdQuorumLost
	path := filepath.Join(t.TempDir(), "test.yml")
	kit.Write(t, path, test.String(), 0o600)
	if out, err := exec.CommandContext(t.Context(), promtool, "test", "rules", path).CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, out)
	}
}

var sample = regexp.MustCompile(`(?m)^(bfsd_\w+)(?:\{(.*)\})? (\S+)$`)

// series returns the scraped metrics that some rules use, as input for promtool.
func (c scene) series(rules string) string {
	var text strings.Builder
	for id, scrape := range c.scrapes {
		add := func(name, labels, value string) {
			series := fmt.Sprintf(`%s{job="bfsd-replica",instance="%d",%s}`, name, id, labels)
			fmt.Fprintf(&text, "  - {series: %q, values: %q}\n", series, strings.Repeat(value+" ", 8))
		}
		add("up", "", fmt.Sprint(min(len(scrape), 1)))
		for _, m := range sample.FindAllStringSubmatch(scrape, -1) {
			if strings.Contains(rules, m[1]) {
				add(m[1], m[2], m[3])
			}
		}
	}
	return text.String()
}
