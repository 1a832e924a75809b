package main

import (
	"bytes"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"bfsd/internal/clusterdir"
	"bfsd/replica/config"
)

// Users who mistype --dir get a new cluster without their files. They are told, and where their own cluster is.
func TestUpSaysThatAClusterIsNew(t *testing.T) {
	home := t.TempDir()
	t.Chdir(home)
	makes := func(dir string) string {
		t.Helper()
		var out bytes.Buffer
		c := upCmd{Dir: filepath.Join(home, dir), limitFlags: limitFlags{MaxFiles: defaultFiles}}
		release, err := clusterdir.Lock(c.Dir)
		if err != nil {
			t.Fatal(err)
		}
		defer release()
		for range 2 { // the second start finds the cluster, and says nothing
			if _, err := c.cluster(&process{ctx: t.Context(), stdout: &out, stderr: &out, log: slog.New(slog.DiscardHandler)}, "127.0.0.1", "127.0.0.1:20000"); err != nil {
				t.Fatal(err)
			}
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
		gatewayAddCmd{}.explain(&process{stdout: &out}, cluster, &config.Client{ID: 103, Name: "desk"}, "gateway-103")
		if strings.Contains(out.String(), "WARNING") != here {
			t.Errorf("with replicas at %s it says: %s", host, out.String())
		}
	}
}

// A replica with a mistyped --dir works, but on a disk where nobody expects its data.
func TestAReplicaSaysThatItBeginsWithoutData(t *testing.T) {
	dir := t.TempDir()
	says := func(durability config.Durability) string {
		var out bytes.Buffer
		replicaCmd{ID: 2}.announceNew(&process{stdout: &out}, &config.Cluster{Durability: durability}, dir)
		return out.String()
	}
	if out := says("disk"); !strings.Contains(out, "replica 2 has no data in "+dir) {
		t.Errorf("without a store it says %q", out)
	}
	if out := says(config.Memory); out != "" {
		t.Errorf("with durability memory it says %q", out)
	}
	if err := os.Mkdir(filepath.Join(dir, "store"), 0o700); err != nil {
		t.Fatal(err)
	}
	if out := says("disk"); out != "" {
		t.Errorf("with a store it says %q", out)
	}
}
