package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"bfsd/internal/base/exit"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
	"bfsd/replica/config"
	"bfsd/replica/observe"
)

// bfsd status, its JSON and the metrics show a replica's disk usage and the duration of its syncs.
func TestStatusTellsOfTheDisk(t *testing.T) {
	tier.Slow(t)
	s := harness.Local(t)
	dir := t.TempDir()
	_, addr := harness.StartUp(s, dir)
	root, c := harness.MountLibrary(t, addr)
	for i := range 30 {
		if _, err := c.WriteFile(t.Context(), root, fmt.Sprint(i), make([]byte, 64<<10), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	var wrong string
	harness.Await(t, "the writes on all disks", func() bool { // a replica executes before it has stored
		for _, r := range s.AwaitEqualRoots(dir).Replicas {
			d := r.Disk
			if d == nil || d.Bytes < 1<<20 || d.LogBytes == 0 || d.FreeBytes == 0 || d.GivenBytes < 30*64<<10 || d.WrittenBytes < d.GivenBytes ||
				d.SyncMs <= 0 || d.SyncLongestMs < d.SyncMs {
				wrong = fmt.Sprintf("replica %d says of its disk: %#v", r.ID, d)
				return false
			}
		}
		return true
	}, func() string { return wrong })
	code, out, errs := cliRun(t, "status", "--config", dir+"/cluster.toml", "--timeout", "1m")
	if code != exit.OK || strings.Count(out, "MiB, sync ") != 4 {
		t.Errorf("status exits with %d and says: %s%s", code, out, errs)
	}
	cluster, err := config.Load(filepath.Join(dir, "cluster.toml"))
	if err != nil {
		t.Fatal(err)
	}
	address := cluster.Replicas[0].Status
	var page string
	harness.Await(t, "the status page to tell of the disk", func() bool { // it leaves out replicas that answer slowly
		page = get(t, "http://"+address+"/api/cluster")
		return strings.Contains(page, "of which the log takes") && strings.Contains(page, "iB free; a sync takes")
	}, func() string { return page })
	metrics := allMetrics(t, address)
	for _, name := range []string{"bfsd_store_bytes", "bfsd_store_log_bytes", "bfsd_store_free_bytes", "bfsd_store_given_bytes_total", "bfsd_store_written_bytes_total"} {
		if !strings.Contains(metrics, "\n"+name+" ") || strings.Contains(metrics, "\n"+name+" 0\n") {
			t.Errorf("there is no metric %s, or it is 0", name)
		}
	}
}

// answering writes a cluster.toml whose status addresses are test servers.
func answering(t *testing.T, answer http.HandlerFunc) string {
	t.Helper()
	conf := filepath.Join(initCluster(t), "cluster.toml")
	cluster, err := config.Load(conf)
	kit.Must(t, err)
	for i := range cluster.Replicas {
		server := httptest.NewServer(answer)
		t.Cleanup(server.Close)
		cluster.Replicas[i].Status, cluster.Replicas[i].Peer = server.Listener.Addr().String(), listenOn(t)
	}
	kit.Must(t, cluster.Save(conf))
	return conf
}

// Control characters from a faulty replica never reach a terminal, neither in the reason phrase of its HTTP answer nor
// in any text of it.
func TestNoReplicaCommandsATerminal(t *testing.T) {
	tier.Slow(t)
	const escape = "\x1b]0;owned\a"
	reason := func(w http.ResponseWriter, _ *http.Request) {
		c, _, err := w.(http.Hijacker).Hijack()
		if err != nil {
			t.Error(err)
			return
		}
		fmt.Fprintf(c, "HTTP/1.1 500 %s\r\nContent-Length: 0\r\n\r\n", escape)
		c.Close()
	}
	everywhere := func(w http.ResponseWriter, _ *http.Request) {
		if err := json.NewEncoder(w).Encode(observe.Status{
			Root: escape, StableRoot: escape, Durability: escape, Version: escape, Damage: []string{escape}, Active: true, Peers: 3,
			Rejoin: observe.Rejoin{How: observe.RejoinHow(escape)}, Suspicions: []observe.Suspicion{{Replica: 1, What: escape}},
			SharedKeys: []observe.SharedKey{{Client: 100, Served: escape, Refused: escape}},
		}); err != nil {
			t.Error(err)
		}
	}
	for name, answer := range map[string]http.HandlerFunc{"reason phrase": reason, "every text": everywhere} {
		conf := answering(t, answer)
		for _, command := range [][]string{{"status", "--timeout", "1m"}, {"status", "--json", "--timeout", "1m"}, {"doctor", "--timeout", "1m"}, {"wait", "--timeout", "1ms"}} {
			_, out, errs := cliRun(t, append(command, "--config", conf)...)
			if strings.ContainsAny(out+errs, "\x1b\a") {
				t.Errorf("%s: a terminal would obey what bfsd %s prints: %q", name, strings.Join(command, " "), out+errs)
			}
			if !strings.Contains(out+errs, `\x1b]0;owned\`) && command[0] != "wait" {
				t.Errorf("%s: bfsd %s does not tell what the replica says: %q", name, strings.Join(command, " "), out+errs)
			}
		}
	}
}

// A faulty replica cannot redirect the administrator's machine to another address.
func TestNoReplicaSendsTheAdministratorElsewhere(t *testing.T) {
	tier.Slow(t)
	var elsewhere atomic.Int32
	other := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { elsewhere.Add(1) }))
	defer other.Close()
	conf := answering(t, func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, other.URL, http.StatusFound) })
	for _, command := range [][]string{{"status", "--timeout", "1m"}, {"doctor", "--timeout", "1m"}, {"wait", "--timeout", "1ms"}} {
		_, out, errs := cliRun(t, append(command, "--config", conf)...)
		if n := elsewhere.Load(); n != 0 || !strings.Contains(out+errs, "302 Found") && command[0] != "wait" {
			t.Errorf("bfsd %s asked the other address %d times, and says: %s%s", command[0], n, out, errs)
		}
	}
}

// Running replicas without links to each other do not count as a working file system.
func TestStatusCountsNoReplicaThatIsAlone(t *testing.T) {
	tier.Slow(t)
	for _, tc := range []struct {
		peers int
		code  int
		says  []string
	}{
		{3, exit.OK, []string{"4 of 4 replicas up, 1 more may fail"}},
		{2, exit.OK, []string{"4 of 4 replicas up, 1 more may fail"}},
		{1, exit.NoQuorum, []string{"4 of 4 replicas up, 3 more needed", "replica 0 has connections to 1 other replica, and needs 2", "is unavailable"}},
		{0, exit.NoQuorum, []string{"0 of 4 replicas up", "alone", "is unavailable"}},
	} {
		conf := answering(t, func(w http.ResponseWriter, _ *http.Request) {
			if err := json.NewEncoder(w).Encode(observe.Status{Active: true, Peers: tc.peers}); err != nil {
				t.Error(err)
			}
		})
		code, out, errs := cliRun(t, "status", "--timeout", "1m", "--config", conf)
		for _, says := range tc.says {
			if code != tc.code || !strings.Contains(out+errs, says) {
				t.Errorf("with links to %d others status exits with %d and does not say %q: %s%s", tc.peers, code, says, out, errs)
			}
		}
	}
}

// The manual's loops wait for one replica, and then stop the next.
func TestWaitForOneReplicaWarnsOfAnother(t *testing.T) {
	tier.Slow(t)
	conf := answering(t, func(w http.ResponseWriter, _ *http.Request) {
		liar := []observe.Suspicion{{Replica: 2, What: "equivocation"}}
		if err := json.NewEncoder(w).Encode(observe.Status{Active: true, Peers: 3, Suspicions: liar, FeatureLevel: &observe.LevelStatus{InForce: 10, Supported: 10}}); err != nil {
			t.Error(err)
		}
	})
	var code int
	var errs string
	kit.Promptly(t, 2*time.Second, func() { // a replica that answers later counts as down
		code, _, errs = cliRun(t, "wait", "--id", "0", "--config", conf)
	})
	if code != exit.OK || !strings.Contains(errs, "replica 2 is suspected") {
		t.Errorf("wait exits with %d, and says %q", code, errs)
	}
}
