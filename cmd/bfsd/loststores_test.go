package main

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"bfsd/internal/cluster/clusterdir"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
	"bfsd/replica/wire"
)

const undoSetAside = "bfsd set-aside --undo --dir DIR"

// upWithAFile starts a cluster in which each replica has voted.
func upWithAFile(t *testing.T, s *harness.Site, dir string) *harness.Server {
	t.Helper()
	up, addr := harness.StartUp(s, dir)
	cliOK(t, "wait", "--config", filepath.Join(dir, "cluster.toml"))
	root, client := harness.MountLibrary(t, addr)
	_, err := client.WriteFile(t.Context(), root, "thesis", []byte("the only copy"), 0o644)
	kit.Must(t, err)
	s.AwaitEqualRoots(dir)
	return up
}

func expectTheFile(t *testing.T, dir string) {
	t.Helper()
	archive := cliOK(t, "backup", "create", "--config", filepath.Join(dir, "cluster.toml"), "--output", "-")
	if !strings.Contains(archive, "the only copy") {
		t.Error("the file is gone")
	}
}

func TestUpWithoutStoresGivesAdviceThatWorks(t *testing.T) {
	tier.Long(t)
	s, dir := harness.Local(t), t.TempDir()
	upWithAFile(t, s, dir).Stop()
	for id := range wire.ReplicaID(4) {
		s.Run("set-aside", "--dir", clusterdir.Replica(dir, id))
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var said kit.Buffer
	up := s.Command(ctx, "up", "--dir", dir, "--nfs", s.Addr(s.NFSPort()))
	up.Stderr = &said
	kit.Must(t, up.Start())
	for _, advice := range []string{undoSetAside, "another --dir"} {
		harness.Await(t, advice, func() bool { return strings.Contains(said.String(), advice) }, said.String)
	}
	kit.Must(t, up.Process.Signal(os.Interrupt))
	_ = up.Wait() // it has never been ready

	upWithAFile(t, s, t.TempDir()).Stop()
	for id := range wire.ReplicaID(4) {
		s.Run("set-aside", "--undo", "--dir", clusterdir.Replica(dir, id))
	}
	harness.StartUp(s, dir)
	expectTheFile(t, dir)
}

func TestDoctorAdvisesUndoBesideADeadReplica(t *testing.T) {
	tier.Long(t)
	s, dir := harness.Local(t), t.TempDir()
	upWithAFile(t, s, dir)
	var said string
	lastSaid := func() string { return said }
	kill := func(id wire.ReplicaID) {
		harness.SignalReplica(t, dir, uint32(id), syscall.SIGKILL)
		harness.Await(t, "the replica's end", func() bool { return !clusterdir.InUse(clusterdir.Replica(dir, id)) }, lastSaid)
	}
	kill(2)
	kill(1)
	s.Run("set-aside", "--dir", clusterdir.Replica(dir, 1))
	s.StartReplica(dir, 1)
	harness.Await(t, "the advice", func() bool {
		_, said, _ = cliRun(t, "doctor", "--config", filepath.Join(dir, "cluster.toml"), "--timeout", "500ms")
		return strings.Contains(said, undoSetAside) && strings.Contains(said, "Start the others")
	}, lastSaid)
	kill(1)
	s.Run("set-aside", "--undo", "--dir", clusterdir.Replica(dir, 1))
	s.StartReplica(dir, 1)
	expectTheFile(t, dir)
}
