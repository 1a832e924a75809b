package main

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"bfsd/internal/clusterdir"
	"bfsd/internal/test/harness"
	"bfsd/replica/config"
)

// awaitProbe waits for an answer whose status code and text begin with want.
func awaitProbe(t *testing.T, addr, path, want string) {
	t.Helper()
	ask := func() string {
		answer, err := http.Get("http://" + addr + path)
		if err != nil {
			return err.Error()
		}
		defer answer.Body.Close()
		text, err := io.ReadAll(answer.Body)
		if err != nil {
			return err.Error()
		}
		return fmt.Sprintf("%d %s", answer.StatusCode, text)
	}
	harness.Await(t, path+" to answer "+want, func() bool { return strings.HasPrefix(ask(), want) }, ask)
}

func TestMembersAreReadyOnlyWithAQuorum(t *testing.T) {
	s, dir := harness.Local(t), t.TempDir()
	gateway := net.JoinHostPort(s.Host(), strconv.Itoa(harness.FreePort(t)))
	harness.StartUp(s, dir, "--status", gateway)
	cluster, err := config.Load(filepath.Join(dir, "cluster.toml"))
	if err != nil {
		t.Fatal(err)
	}
	replica := cluster.Replicas[0].Status
	bothOK := func(path string) {
		t.Helper()
		awaitProbe(t, replica, path, "200 ok")
		awaitProbe(t, gateway, path, "200 ok")
	}
	bothOK("/readyz")
	s.Run("wait", "--config", filepath.Join(dir, "cluster.toml"))

	for _, r := range cluster.Replicas[1:] {
		harness.SignalReplica(t, dir, uint32(r.ID), syscall.SIGKILL)
		harness.Await(t, "the replica to end", func() bool { return !clusterdir.InUse(clusterdir.Replica(dir, r.ID)) }, func() string { return "it runs" })
	}
	awaitProbe(t, replica, "/readyz", "503 not ready: replica 0 has links to 0 others")
	awaitProbe(t, gateway, "/readyz", "503 not ready: the gateway has links to 1 of 4")
	bothOK("/healthz")

	s.StartReplica(dir, 1)
	s.StartReplica(dir, 2)
	bothOK("/readyz")
}
