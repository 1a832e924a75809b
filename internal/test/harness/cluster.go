package harness

import (
	"bytes"
	"context"
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"bfsd/internal/test/kit"
	"bfsd/replica/config"
	"bfsd/replica/wire"
)

// StartUp runs bfsd up with its data in dir, and returns the gateway's address. Without more flags,
// the cluster is the one that a user gets, who shares it with the site's guests.
func StartUp(s *Site, dir string, more ...string) (up *Server, addr string) {
	s.T.Helper()
	return StartUpUnshared(s, dir, append(s.ForGuests(), more...)...)
}

// StartUpUnshared is StartUp that admits no guests.
func StartUpUnshared(s *Site, dir string, more ...string) (up *Server, addr string) {
	s.T.Helper()
	port := s.NFSPort()
	page := s.Addr(port + 49) // another test may take the default one at the same moment
	return s.Start(append([]string{"up", "--dir", dir, "--nfs", s.Addr(port), "--status", page}, more...)...), s.Addr(port)
}

// Init makes a cluster of four replicas at the site.
func (s *Site) Init(dir string, more ...string) {
	s.T.Helper()
	s.Run(slices.Concat([]string{"init"}, s.Placement(dir), more)...)
}

// Placement returns the flags of bfsd init and bfsd backup restore for four replicas at the site.
func (s *Site) Placement(dir string) []string {
	hosts := strings.Join(slices.Repeat([]string{s.Host()}, 4), ",")
	return []string{"--dir", dir, "--hosts", hosts, "--port", strconv.Itoa(FreePort(s.T))}
}

// frequently is a checkpoint interval with which a test passes a checkpoint after some twenty writes.
const frequently = 16

// InitFrequent makes a cluster for bfsd up, with frequent checkpoints.
func InitFrequent(t *testing.T, dir string) {
	t.Helper()
	Local(t).Init(dir)
	CheckpointFrequently(t, dir)
}

// CheckpointFrequently changes the cluster.toml of a cluster that has not started.
func CheckpointFrequently(t *testing.T, dir string) {
	t.Helper()
	file := filepath.Join(dir, "cluster.toml")
	cluster, err := config.Load(file)
	kit.Must(t, err)
	cluster.Tunables.CheckpointInterval = frequently
	kit.Must(t, cluster.Save(file))
}

// ImportCluster makes a cluster from a backup and returns its directory. Without --trust among
// the flags, it accepts any signatures.
func ImportCluster(t *testing.T, archive string, more ...string) string {
	t.Helper()
	if !slices.Contains(more, "--trust") {
		more = append([]string{"--no-trust"}, more...)
	}
	dir := filepath.Join(t.TempDir(), "new")
	s := Local(t)
	s.Run(slices.Concat([]string{"backup", "restore", archive}, s.Placement(dir), more)...)
	return dir
}

// StartReplica runs a replica until the test ends, and does not wait for it.
func (s *Site) StartReplica(dir string, id uint32) {
	s.T.Helper()
	cmd := s.Command(context.WithoutCancel(s.T.Context()), "replica", "--config", filepath.Join(dir, "cluster.toml"), "--id", strconv.Itoa(int(id)))
	s.Launch(cmd).mayFail = true
}

// ReadPid returns the process of a replica that runs.
func ReadPid(t testing.TB, dir string, id uint32) int {
	t.Helper()
	text := kit.Read(t, filepath.Join(dir, fmt.Sprintf("replica-%d", id), "pid"))
	pid, err := strconv.Atoi(strings.TrimSpace(text))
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
	kit.Must(t, err)
	addr, err := netip.ParseAddrPort(cluster.Replicas[id].NFS)
	kit.Must(t, err)
	return int(addr.Port())
}

// ExportPolicy runs a command of bfsd export-policy.
func (s *Site) ExportPolicy(dir, verb string, more ...string) (code int, stdout, stderr string) {
	s.T.Helper()
	var out, errs bytes.Buffer
	cmd := s.Command(s.T.Context(), append([]string{"export-policy", verb, "--config", filepath.Join(dir, "cluster.toml")}, more...)...)
	cmd.Stdout, cmd.Stderr = &out, &errs
	_ = Finish(s.T, cmd) // the exit code tells
	return cmd.ProcessState.ExitCode(), out.String(), errs.String()
}

// SetExports sets a policy, which must be accepted.
func (s *Site) SetExports(dir, policy string) {
	s.T.Helper()
	file := kit.Write(s.T, filepath.Join(s.T.TempDir(), "policy.toml"), policy, 0o600)
	s.Run("export-policy", "set", "--config", filepath.Join(dir, "cluster.toml"), file)
}

// ReplaceExports is SetExports for entries that replace the policy in force, whatever its version.
func (s *Site) ReplaceExports(dir, entries string) {
	s.T.Helper()
	shown := s.Run("export-policy", "show", "--config", filepath.Join(dir, "cluster.toml"))
	version, _, _ := strings.Cut(shown, "[[export]]")
	s.SetExports(dir, version+entries)
}
