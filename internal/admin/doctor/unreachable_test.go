package doctor

import (
	"context"
	"net"
	"strings"
	"testing"

	"bfsd/internal/base/resolve"
	"bfsd/internal/base/resolve/resolvetest"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
	"bfsd/replica/config"
)

// A command says at once if nobody can answer it, but not if some replica may.
func TestOnlyAClusterThatNobodyReachesIsCalledStopped(t *testing.T) {
	tier.Timed(t) // its one look must end within a real second
	cluster := &config.Cluster{}
	for range 4 {
		l, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		cluster.Replicas = append(cluster.Replicas, config.Replica{Peer: l.Addr().String()})
		if len(cluster.Replicas) > 1 {
			l.Close()
		}
	}
	if err := unreachable(t.Context(), cluster, "cluster.toml"); err != nil {
		t.Errorf("one replica listens, but: %v", err)
	}
	cluster.Replicas[0].Peer = cluster.Replicas[1].Peer
	told := make(chan string, 1)
	defer ExplainWait(t.Context(), cluster, "cluster.toml", func(reason string) { told <- reason })()
	if reason := <-told; !strings.Contains(reason, "the cluster is stopped") || !strings.Contains(reason, "bfsd replica --config cluster.toml") {
		t.Errorf("nobody listens, but: %s", reason)
	}
}

func TestASlowLookUpHidesNoStoppedCluster(t *testing.T) {
	tier.Timed(t) // its one look must end within a real second
	resolvetest.Slow(t, startGrace+startGrace/10)
	l, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	kit.Must(t, err)
	l.Close()
	cluster := &config.Cluster{Replicas: []config.Replica{{Peer: resolvetest.Named(l.Addr().String())}}}
	if err := unreachable(t.Context(), cluster, "cluster.toml"); err == nil || !strings.Contains(err.Error(), "the cluster is stopped") {
		t.Errorf("nobody listens, but: %v", err)
	}
}

func TestACommandSaysThatNoNameServerAnswers(t *testing.T) {
	defer resolve.Substitute(func(context.Context, string) ([]net.IPAddr, error) {
		return nil, &net.DNSError{Err: "i/o timeout", IsTimeout: true}
	})()
	cluster := &config.Cluster{Replicas: []config.Replica{{Peer: "m0:12050"}}}
	if err := unreachable(t.Context(), cluster, "cluster.toml"); err == nil || !strings.Contains(err.Error(), "looking up m0") {
		t.Errorf("no name resolves, but: %v", err)
	}
}
