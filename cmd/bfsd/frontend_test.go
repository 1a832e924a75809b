package main

import (
	"context"
	"net"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"

	"bfsd/internal/test/harness"
	"bfsd/replica/config"
)

func TestReadsTakeTurnsOnlyOnACrowdedMachine(t *testing.T) {
	for _, tt := range []struct {
		hosts string
		cores int
		want  bool
	}{
		{"127.0.0.1 127.0.0.1 127.0.0.1 localhost", 2, true},
		{"127.0.0.1 127.0.0.1 127.0.0.1 127.0.0.1", 4, true},
		{"127.0.0.1 127.0.0.1 127.0.0.1 127.0.0.1", 5, false},
		{"127.0.0.1 b.example c.example d.example", 1, false},
		{"a.example", 1, false},
	} {
		cluster := &config.Cluster{}
		for host := range strings.FieldsSeq(tt.hosts) {
			cluster.Replicas = append(cluster.Replicas, config.Replica{Peer: host + ":12050"})
		}
		if got := sharesCores(cluster, tt.cores); got != tt.want {
			t.Errorf("replicas on %s, %d cores: %t, want %t", tt.hosts, tt.cores, got, tt.want)
		}
	}
}

func TestTheGatewayOfUpReadsInTurnsIfCoresAreFew(t *testing.T) {
	t.Parallel()
	want := `(?m)^bfsd_read_turns_total [1-9]`
	if runtime.NumCPU() > 4 { // a core for each process
		want = `(?m)^bfsd_read_turns_total 0$`
	}
	s := harness.Local(t)
	page := net.JoinHostPort(s.Host(), strconv.Itoa(harness.FreePort(t)))
	_, addr := harness.StartUp(s, t.TempDir(), "--durability", "memory", "--status", page)
	root, c := harness.MountLibrary(t, addr)
	large, err := c.WriteFile(t.Context(), root, "large", make([]byte, 24<<20), 0o644) // more than the gateway keeps
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	var changer sync.WaitGroup
	defer changer.Wait()
	defer stop()
	changer.Go(func() {
		for ctx.Err() == nil {
			if _, err := c.WriteFile(t.Context(), root, "small", []byte{1}, 0o644); err != nil {
				t.Error(err)
				return
			}
		}
	})
	metrics := ""
	harness.Await(t, "metrics that match "+want, func() bool {
		if _, err := c.ReadFile(t.Context(), large); err != nil {
			t.Fatal(err)
		}
		metrics, _ = scrapePage(t, page)
		return regexp.MustCompile(want).MatchString(metrics)
	}, func() string { return metrics })
}
