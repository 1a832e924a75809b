package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"bfsd/internal/base/exit"
	"bfsd/internal/server/activity"
	"bfsd/internal/server/statuspage"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
	"bfsd/replica/config"
)

var busyRows = []activity.Row{
	{Caller: activity.Caller{Gateway: "office", Machine: "10.0.0.7"}, Counts: activity.Counts{Locks: 412, Reads: 1.5, ReadBytes: 6 << 10}},
	{Caller: activity.Caller{Gateway: "desk", Machine: "127.0.0.1"}, Counts: activity.Counts{Changes: 12, Reads: 3, WrittenBytes: 5 << 19}},
}

// countingCluster returns the cluster.toml of four replicas, each good, lying, foreign, dead, or some other server.
func countingCluster(t *testing.T, kinds string) string {
	t.Helper()
	path := filepath.Join(initCluster(t), "cluster.toml")
	cluster, err := config.Load(path)
	kit.Must(t, err)
	for id, kind := range strings.Fields(kinds) {
		report := activity.Report{Cluster: cluster.ID.String(), Replica: id, Rates: activity.Rates{Rows: busyRows}}
		var handler http.Handler = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _ = json.NewEncoder(w).Encode(report) })
		switch kind {
		case "lying":
			accused := activity.Row{Caller: activity.Caller{Gateway: "innocent"}, Counts: activity.Counts{Locks: 1e9}}
			report.Rows = []activity.Row{accused, accused}
		case "foreign":
			report.Replica = 0
		case "other":
			handler = http.NotFoundHandler()
		case "dead":
			handler = http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
		}
		server := httptest.NewServer(handler)
		t.Cleanup(server.Close)
		cluster.Replicas[id].Status = server.Listener.Addr().String()
		cluster.Replicas[id].Peer = fmt.Sprint("127.0.0.1:", harness.FreePort(t))
	}
	kit.Must(t, cluster.Save(path))
	return path
}

func TestTopPrintsTheSampleOfTheManual(t *testing.T) {
	path := countingCluster(t, "lying good good good") //nolint:dupword // one word for each replica
	out := strings.ReplaceAll(cliOK(t, "top", "--timeout", "1m", "--config", path), path, "cluster.toml")
	if out != kit.Sample(t, "../../docs/monitoring.md", "bfsd top") {
		t.Errorf("docs/monitoring.md lacks this output:\n%s", out)
	}
}

func TestTopNeedsThreeOfFourReplicas(t *testing.T) {
	tier.Slow(t)
	top := func(kinds string) (int, string, string) {
		return cliRun(t, "top", "--json", "--timeout", "1m", "--config", countingCluster(t, kinds))
	}
	for absent, reason := range map[string]string{"dead": "the connection was closed", "other": "it answered 404", "foreign": "another replica"} {
		_, out, errs := top("lying good good " + absent)
		var got statuspage.Top
		err := json.Unmarshal([]byte(out), &got)
		if err != nil || !slices.Equal(got.Rows, busyRows) || len(got.Missing) != 1 {
			t.Errorf("beside a liar and one that is %s: %v: %s%s", absent, err, out, errs)
		}
		code, out, errs := top("lying good dead " + absent)
		if code != exit.NoQuorum || out != "" || !strings.Contains(errs, "replica 3: "+reason) {
			t.Errorf("with two answers and one that is %s: exit code %d: %s%s", absent, code, out, errs)
		}
	}
}

// Otherwise a hung replica would cost a timeout for each question.
func TestTopAsksForStatusAndCountsAtOnce(t *testing.T) {
	const questions = 2 * 4
	var asked atomic.Int32
	all := make(chan struct{})
	conf := answering(t, func(w http.ResponseWriter, r *http.Request) {
		if asked.Add(1) == questions {
			close(all)
		}
		select {
		case <-all:
			http.NotFound(w, r)
		case <-r.Context().Done():
			t.Errorf("%s has timed out before the other questions came", r.URL)
		}
	})
	cluster, err := config.Load(conf)
	kit.Must(t, err)
	for id := range cluster.Replicas { // closed ports end the search for a later epoch at once
		cluster.Replicas[id].Peer = fmt.Sprint("127.0.0.1:", harness.FreePort(t))
	}
	kit.Must(t, cluster.Save(conf))
	if code, _, errs := cliRun(t, "top", "--timeout", "1m", "--config", conf); code != exit.NoQuorum {
		t.Errorf("exit code %d: %s", code, errs)
	}
}

func TestTopQuotesNames(t *testing.T) {
	const name = "\x1b[2J\t\n"
	out := topCmd{}.table(statuspage.Top{Rates: activity.Rates{Rows: []activity.Row{{Caller: activity.Caller{Gateway: name, Machine: name}}}}})
	if strings.Count(out, `$'\x1b[2J\x09\x0a'`) != 2 {
		t.Errorf("a terminal would obey %q", out)
	}
}

func TestTopWatchesWithoutATerminal(t *testing.T) {
	tier.Slow(t)
	path := countingCluster(t, "good lying good good") //nolint:dupword // one word for each replica
	args := []string{"top", "--watch", "--interval", "50ms", "--timeout", "1m", "--config", path}
	tables, objects := watchStatus(t, args...), watchStatus(t, append(args, "--json")...)
	for range 2 {
		tables.await("office", "412.0")
		var got statuspage.Top
		if err := json.Unmarshal([]byte(objects.next()), &got); err != nil || !slices.Equal(got.Rows, busyRows) {
			t.Errorf("got %+v, %v", got, err)
		}
	}
	tables.end()
	objects.end()
}
