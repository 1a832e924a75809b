package main

import (
	"context"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus/testutil/promlint"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
	"bfsd/replica/config"
)

// metric is a documented or exported metric.
type metric struct {
	Type   string
	Labels []string
}

// Replicas, gateways and mirrors export exactly the metrics in docs/metrics.md, with names that follow Prometheus's rules.
func TestMetricsAreAsDocumented(t *testing.T) {
	tier.Slow(t)
	s := harness.Raced(t)
	dir := t.TempDir()
	front, metrics := s.Addr(harness.FreePort(t)), s.Addr(harness.FreePort(t))
	s.Start("up", "--dir", dir, "--nfs", front, "--status", metrics)
	cluster, err := config.Load(filepath.Join(dir, "cluster.toml"))
	if err != nil {
		t.Fatal(err)
	}
	for _, frontEnd := range []string{"gateway", "replica-1"} {
		s.Run("tls", "enable", frontEnd, s.Host(), "--config", filepath.Join(dir, "cluster.toml"))
	}
	useQuotasAndSnapshots(t, s, filepath.Join(dir, "cluster.toml"), cluster.Replicas[1].Status)
	age := s.Addr(harness.FreePort(t))
	mirror := s.Launch(s.Command(context.WithoutCancel(t.Context()), "mirror", "--config", filepath.Join(dir, "cluster.toml"),
		"--dir", t.TempDir(), "--every", "1m", "--status", age))
	harness.Await(t, "the mirror's first run", func() bool { return strings.Contains(mirror.Output.String(), "signed by") }, mirror.Output.String)
	everywhere, fronts := documented(t, "Every process"), documented(t, "Front ends")
	for name, at := range map[string]struct {
		nfs, metrics string
		documented   []map[string]metric
	}{
		"a replica": {cluster.Replicas[1].NFS, cluster.Replicas[1].Status, []map[string]metric{everywhere, fronts, documented(t, "Replicas")}},
		"a gateway": {front, metrics, []map[string]metric{everywhere, fronts}},
		"a mirror":  {"", age, []map[string]metric{everywhere, documented(t, "Mirrors")}},
	} {
		if at.nfs != "" {
			useNFS(t, at.nfs)
		}
		page := allMetrics(t, at.metrics)
		want := map[string]metric{}
		for _, d := range at.documented {
			for k, v := range d {
				want[k] = v
			}
		}
		if diff := cmp.Diff(want, exported(t, page)); diff != "" {
			t.Errorf("%s does not export what docs/metrics.md says (-document +process):\n%s", name, diff)
		}
		problems, err := promlint.New(strings.NewReader(page)).Lint()
		if err != nil {
			t.Fatalf("%s: what it exports does not parse: %v", name, err)
		}
		for _, p := range problems {
			if strings.HasPrefix(p.Metric, "bfsd_") {
				t.Errorf("%s: %s: %s", name, p.Metric, p.Text)
			}
		}
	}
}

// useQuotasAndSnapshots sets quotas and takes a snapshot, as some metrics appear only then, and
// waits until the replica with a status address has executed all that.
func useQuotasAndSnapshots(t *testing.T, s *harness.Site, clusterFile, status string) {
	t.Helper()
	for _, command := range []string{"snapshot create first", "quota set --export / --max-bytes 1GiB --max-files 1000", "quota set --user 1000 --max-bytes 1MiB --max-files 10"} {
		s.Run(append(strings.Fields(command), "--config", clusterFile)...)
	}
	var page string
	harness.Await(t, "the replica exports the user's quota", func() bool {
		page = get(t, "http://"+status+"/metrics")
		return strings.Contains(page, `bfsd_quota_user_limit_files{uid="1000"} 10`+"\n")
	}, func() string { return page })
}

// useNFS makes some calls, as metrics with the label procedure appear only then.
func useNFS(t *testing.T, addr string) {
	t.Helper()
	root, c := harness.MountLibrary(t, addr)
	if _, err := c.Lookup(t.Context(), root, "none"); err == nil {
		t.Fatal("there is something in an empty file system")
	}
}

var documentedMetric = regexp.MustCompile("^\\| `(bfsd_[a-z0-9_]+)` \\| (gauge|counter|histogram) \\| ([a-z, ]*)\\| \\S.*\\|$")

// documented reads the tables in a section of docs/metrics.md.
func documented(t *testing.T, section string) map[string]metric {
	t.Helper()
	text := kit.Read(t, "../../docs/metrics.md")
	_, part, found := strings.Cut(text, "\n## "+section)
	if !found {
		t.Fatalf("docs/metrics.md has no section %q", section)
	}
	part, _, _ = strings.Cut(part, "\n## ")
	all := map[string]metric{}
	for line := range strings.Lines(part) {
		line = strings.TrimSpace(line)
		if !strings.HasPrefix(line, "| `") {
			continue
		}
		m := documentedMetric.FindStringSubmatch(line)
		if m == nil {
			t.Errorf("docs/metrics.md: this row is not as the others: %s", line)
			continue
		}
		all[m[1]] = metric{m[2], labels(strings.Split(m[3], ","))}
	}
	return all
}

func labels(names []string) []string {
	var all []string
	for _, n := range names {
		if n = strings.TrimSpace(n); n != "" && n != "le" {
			all = append(all, n)
		}
	}
	slices.Sort(all)
	return all
}

var sampleForm = regexp.MustCompile(`^(bfsd_[a-z0-9_]+)(?:\{(.*)\})? `)

// exported reads the bfsd_ metrics of a page.
func exported(t *testing.T, page string) map[string]metric {
	t.Helper()
	all := map[string]metric{}
	for line := range strings.Lines(page) {
		if text, ok := strings.CutPrefix(line, "# TYPE bfsd_"); ok {
			var name, kind string
			if _, err := fmt.Sscan("bfsd_"+text, &name, &kind); err != nil {
				t.Fatalf("%q: %v", line, err)
			}
			all[name] = metric{Type: kind}
			continue
		}
		m := sampleForm.FindStringSubmatch(line)
		if m == nil {
			continue
		}
		name := m[1]
		if _, known := all[name]; !known { // a series of a histogram
			for _, suffix := range []string{"_bucket", "_sum", "_count"} {
				name = strings.TrimSuffix(name, suffix)
			}
		}
		var names []string
		for _, pair := range regexp.MustCompile(`([a-z_]+)="`).FindAllStringSubmatch(m[2], -1) {
			names = append(names, pair[1])
		}
		if found := labels(names); all[name].Labels == nil && found != nil {
			all[name] = metric{all[name].Type, found}
		}
	}
	return all
}

// allMetrics returns a complete page of metrics. A process leaves out those that take a second to collect.
func allMetrics(t *testing.T, addr string) (page string) {
	t.Helper()
	kit.Promptly(t, time.Second, func() { page = get(t, "http://"+addr+"/metrics") })
	return page
}
