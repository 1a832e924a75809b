package main

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"bfsd/internal/base/exit"
	"bfsd/internal/cluster/clusterdir"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
	"bfsd/replica/config"
)

// Users who mistype --dir get a new cluster without their files. They are told, and where their own cluster is.
func TestUpSaysThatAClusterIsNew(t *testing.T) {
	home := t.TempDir()
	t.Chdir(home)
	makes := func(dir string) string {
		t.Helper()
		var out bytes.Buffer
		c := upCmd{Dir: filepath.Join(home, dir), NFS: fmt.Sprint("127.0.0.1:", harness.FreePort(t)), Status: "127.0.0.1:0", limitFlags: limitFlags{MaxFiles: defaultFiles}}
		for range 2 { // the second start finds the cluster, and says nothing
			local, err := c.open(&process{ctx: t.Context(), stdout: &out, stderr: &out, log: slog.New(slog.DiscardHandler)})
			if err != nil {
				t.Fatal(err)
			}
			local.Close()
		}
		return strings.TrimSuffix(out.String(), firstScheduleText+"\n")
	}
	if out := makes("bfsd-data"); out != "There was no cluster in "+home+"/bfsd-data: a new, empty one has been made there.\n" {
		t.Errorf("for the first cluster it says: %s", out)
	}
	if out := makes("else/where"); strings.Count(out, "\n") != 2 || !strings.Contains(out, "up --dir "+home+"/bfsd-data\n") {
		t.Errorf("it does not name the cluster in the usual directory: %s", out)
	}
	t.Chdir(t.TempDir())
	if out := makes("bfsd-date"); strings.Count(out, "\n") != 2 || !strings.Contains(out, "up --dir "+home+"/bfsd-data\n") {
		t.Errorf("it does not name the cluster beside the new one: %s", out)
	}
}

// Files for another machine are useless there if the replicas listen on this one alone.
func TestGatewayAddSaysThatOtherMachinesCannotReachTheReplicas(t *testing.T) {
	for host, here := range map[string]bool{"127.0.0.1": true, "localhost": true, "::1": true, "a.example": false, "192.0.2.1": false} {
		cluster := &config.Cluster{Replicas: []config.Replica{{Peer: net.JoinHostPort(host, "12050")}}}
		var out bytes.Buffer
		newClientFlags{}.explain(&process{stdout: &out}, cluster, &config.Client{ID: 103, Name: "desk"}, "gateway-103")
		if strings.Contains(out.String(), "WARNING") != here {
			t.Errorf("with replicas at %s it says: %s", host, out.String())
		}
	}
}

// A replica with a mistyped --dir works, but on a disk where nobody expects its data.
func TestAReplicaSaysThatItBeginsWithoutData(t *testing.T) {
	tier.Slow(t)
	stopped, stop := context.WithCancel(t.Context())
	stop()
	for durability, starts := range map[string][]bool{"disk": {true, false}, "memory": {false}} {
		dir := t.TempDir()
		if code, _, errs := cliRun(t, "init", "--dir", dir, "--hosts", harness.HostsHere(), "--port", strconv.Itoa(harness.FreePort(t)), "--durability", durability); code != exit.OK {
			t.Fatal(errs)
		}
		for i, want := range starts {
			var out kit.Buffer
			run(stopped, []string{"replica", "--config", filepath.Join(dir, "cluster.toml"), "--id", "2"}, &out, &out)
			if strings.Contains(out.String(), "replica 2 has no data in "+clusterdir.Replica(dir, 2)) != want {
				t.Errorf("durability %s, start %d: %s", durability, i, &out)
			}
		}
	}
}

func TestAReplicaWithAStoreBeginsElsewhereOnlyOnPurpose(t *testing.T) {
	tier.Slow(t)
	stopped, stop := context.WithCancel(t.Context())
	stop()
	dir, data := t.TempDir(), t.TempDir()
	cliOK(t, "init", "--dir", dir, "--hosts", harness.HostsHere(), "--port", strconv.Itoa(harness.FreePort(t)))
	start := func(more ...string) string {
		var out kit.Buffer
		run(stopped, append([]string{"replica", "--config", dir + "/cluster.toml", "--id", "2"}, more...), &out, &out)
		return out.String()
	}
	store := filepath.Join(clusterdir.Replica(dir, 2), "store")
	start("--key", dir+"/replica-2/key", "--dir", data, "--read-timeout", "1m")
	if out := start(); !strings.Contains(out, " --dir "+data+" --read-timeout=1m0s\n") {
		t.Errorf("without --dir it does not repeat the last start: %s", out)
	}
	if _, err := os.Stat(store); err == nil {
		t.Error("it has made a store beside its key")
	}
	out := start("--new-store")
	if _, err := os.Stat(store); err != nil {
		t.Errorf("with --new-store: %v: %s", err, out)
	}
}

func TestInitNoticesHostsThatCannotWork(t *testing.T) {
	for hosts, says := range map[string]string{
		"10.0.0.256,b,c,d": "want only the name or address of a machine",
		"localhost,b,c,d":  "WARNING: --hosts has a loopback address",
		"A,b,c,a":          "WARNING: 2 replicas share a machine",
	} {
		if _, out, errs := cliRun(t, "init", "--dir", t.TempDir(), "--hosts", hosts); !strings.Contains(out+errs, says) {
			t.Errorf("--hosts %s: it does not say %q:\n%s%s", hosts, says, out, errs)
		}
	}
	dir := t.TempDir()
	cliOK(t, "init", "--dir", dir, "--hosts", "A,b,c,a")
	if file := kit.Read(t, dir+"/cluster.toml"); !strings.Contains(file, "'a:12053'") {
		t.Errorf("the second replica of a machine has no ports of its own:\n%s", file)
	}
}
