package harness

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"bfsd/internal/exit"
	"bfsd/replica/config"
	"bfsd/replica/wire"
)

// UpArgs is the command line of bfsd up in a private network.
func UpArgs(dir, host string, more ...string) []string {
	return append([]string{"up", "--dir", dir, "--nfs", net.JoinHostPort(host, strconv.Itoa(Port))}, more...)
}

// StartUp runs bfsd up on loopback with its data in dir, and returns the gateway's address.
func StartUp(s *Site, dir string, more ...string) (up *Server, addr string) {
	s.T.Helper()
	port := FreePort(s.T)
	addr = net.JoinHostPort(s.Host(), strconv.Itoa(port))
	page := net.JoinHostPort(s.Host(), strconv.Itoa(port+49)) // another test may take the default one at the same moment
	return s.Start(append([]string{"up", "--dir", dir, "--nfs", addr, "--status", page}, more...)...), addr
}

// frequently is a checkpoint interval with which a test passes a checkpoint after some twenty writes.
const frequently = 16

// InitFrequent makes a cluster of durability os for bfsd up, with frequent checkpoints.
func InitFrequent(t *testing.T, dir string) {
	t.Helper()
	Local(t).Run("init", "--dir", dir, "--hosts", HostsHere(), "--port", strconv.Itoa(FreePort(t)), "--durability", "os")
	CheckpointFrequently(t, dir)
}

// CheckpointFrequently changes the cluster.toml of a cluster that has not started.
func CheckpointFrequently(t *testing.T, dir string) {
	t.Helper()
	file := filepath.Join(dir, "cluster.toml")
	cluster, err := config.Load(file)
	if err != nil {
		t.Fatal(err)
	}
	cluster.Tunables.CheckpointInterval = frequently
	if err := cluster.Save(file); err != nil {
		t.Fatal(err)
	}
}

// ImportCluster makes a cluster from a backup and returns its directory.
func ImportCluster(t *testing.T, archive string, more ...string) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "new")
	Local(t).Run(append([]string{"import", archive, "--dir", dir, "--hosts", HostsHere(), "--port", strconv.Itoa(FreePort(t))}, more...)...)
	return dir
}

// Cluster runs four replicas without a gateway, makes keys for two gateways, and returns the cluster's directory.
func (s *Site) Cluster() (dir string) {
	s.T.Helper()
	dir = filepath.Join(s.T.TempDir(), "cluster")
	host := s.Host()
	init := s.Command(s.T.Context(), "init", "--dir", dir, "--hosts", strings.Join([]string{host, host, host, host}, ","),
		"--gateways", "a,b", "--durability", "memory")
	if out, err := init.CombinedOutput(); err != nil {
		s.T.Fatalf("bfsd init: %v: %s", err, out)
	}
	for i := range 4 {
		s.Launch(s.Command(context.WithoutCancel(s.T.Context()), "replica", "--config", filepath.Join(dir, "cluster.toml"), "--id", strconv.Itoa(i)))
	}
	return dir
}

// Gateway runs the gateway with this key at the site's NFS address, which all gateways share.
func (s *Site) Gateway(dir string, key int, more ...string) *Server {
	s.T.Helper()
	args := []string{
		"gateway", "--config", filepath.Join(dir, "cluster.toml"), "--key", filepath.Join(dir, fmt.Sprintf("gateway-%d", key), "key"),
		"--nfs", net.JoinHostPort(s.Host(), strconv.Itoa(Port)),
	}
	return s.Start(append(args, more...)...)
}

// StartReplica runs a replica until the test ends, and does not wait for it.
func (s *Site) StartReplica(dir string, id uint32) {
	s.T.Helper()
	cmd := s.Command(context.WithoutCancel(s.T.Context()), "replica", "--config", filepath.Join(dir, "cluster.toml"), "--id", strconv.Itoa(int(id)))
	out := &Buffer{}
	cmd.Stdout, cmd.Stderr = out, out
	if err := cmd.Start(); err != nil {
		s.T.Fatal(err)
	}
	s.T.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM) // it may have ended
		_ = cmd.Wait()
		if s.T.Failed() {
			s.T.Logf("replica %d said:\n%s", id, out)
		}
	})
}

// ReadPid returns the process of a replica that runs.
func ReadPid(t testing.TB, dir string, id uint32) int {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(dir, fmt.Sprintf("replica-%d", id), "pid"))
	if err != nil {
		t.Fatal(err)
	}
	pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil {
		t.Fatalf("the pid file of replica %d: %v", id, err)
	}
	return pid
}

// SignalReplica sends a signal to a replica that runs.
func SignalReplica(t testing.TB, dir string, id uint32, sig syscall.Signal) {
	t.Helper()
	if err := syscall.Kill(ReadPid(t, dir, id), sig); err != nil {
		t.Fatalf("signalling replica %d: %v", id, err)
	}
}

// KeyPath is the path of a gateway's key.
func KeyPath(dir string, gateway wire.ClientID) string {
	return filepath.Join(dir, fmt.Sprintf("gateway-%d", gateway), "key")
}

// ReplicaNFSPort is the port of a replica's own front end.
func ReplicaNFSPort(t *testing.T, dir string, id int) int {
	t.Helper()
	cluster, err := config.Load(filepath.Join(dir, "cluster.toml"))
	if err != nil {
		t.Fatal(err)
	}
	addr, err := netip.ParseAddrPort(cluster.Replicas[id].NFS)
	if err != nil {
		t.Fatal(err)
	}
	return int(addr.Port())
}

// ExportPolicy runs a command of bfsd export-policy.
func (s *Site) ExportPolicy(dir, verb string, more ...string) (code int, stdout, stderr string) {
	s.T.Helper()
	var out, errs bytes.Buffer
	cmd := s.Command(s.T.Context(), append([]string{"export-policy", verb, "--config", filepath.Join(dir, "cluster.toml")}, more...)...)
	cmd.Stdout, cmd.Stderr = &out, &errs
	if err := cmd.Run(); err != nil && cmd.ProcessState == nil {
		s.T.Fatal(err)
	}
	return cmd.ProcessState.ExitCode(), out.String(), errs.String()
}

// SetExports sets a policy, which must be accepted.
func (s *Site) SetExports(dir, policy string) {
	s.T.Helper()
	file := filepath.Join(s.T.TempDir(), "policy.toml")
	if err := os.WriteFile(file, []byte(policy), 0o600); err != nil {
		s.T.Fatal(err)
	}
	if code, out, errs := s.ExportPolicy(dir, "set", file); code != exit.OK {
		s.T.Fatalf("exit code %d: %s%s", code, out, errs)
	}
}
