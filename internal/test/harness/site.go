// Package harness runs real bfsd processes for tests: on loopback, or in a private network with Linux clients.
package harness

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"bfsd/internal/test/kernelclient"
	"bfsd/internal/test/kernelclient/kerneltest"
	"bfsd/internal/test/loopback"
	"bfsd/internal/test/race"
	"bfsd/internal/test/testbin"
)

// Site is a private network with running servers.
type Site struct {
	T       testing.TB
	Network *kernelclient.Network // nil: loopback
	raced   bool                  // the processes run with the race detector
}

// NewSite makes a private network in which kernel clients can run. It skips the test if they cannot.
func NewSite(t *testing.T) *Site {
	t.Helper()
	return &Site{T: t, Network: kerneltest.Network(t)}
}

// Local is a site on loopback. With BFSD_RACE its processes run with the race detector.
func Local(t testing.TB) *Site { return &Site{T: t, raced: os.Getenv("BFSD_RACE") != ""} }

// Raced is a site on loopback whose processes run with the race detector, if the test does. That makes them five times slower, so
// only some tests use it, at least one for each kind of process.
func Raced(t testing.TB) *Site { return &Site{T: t, raced: race.On} }

// Host is the address on which the site's servers listen.
func (s *Site) Host() string {
	if s.Network == nil {
		return loopback.Host()
	}
	return kernelclient.Address
}

// Command prepares a bfsd process at the site.
func (s *Site) Command(ctx context.Context, args ...string) *exec.Cmd {
	s.T.Helper()
	binary := testbin.Build(s.T, testbin.Variant{Race: s.raced})
	if s.Network == nil {
		return exec.CommandContext(ctx, binary, args...)
	}
	return s.Network.Command(ctx, binary, args...)
}

// Run runs a bfsd command at the site, which must succeed, and returns its standard output.
func (s *Site) Run(args ...string) string {
	s.T.Helper()
	ctx, cancel := context.WithTimeout(s.T.Context(), Patience)
	defer cancel()
	var out, errs bytes.Buffer
	cmd := s.Command(ctx, args...)
	cmd.Stdout, cmd.Stderr = &out, &errs
	if err := cmd.Run(); err != nil {
		s.T.Fatalf("bfsd %v: %v\n%s%s", args, err, &out, &errs)
	}
	return out.String()
}

// FreePort returns a port that stays free during the test, as do those after it, which bfsd up gives to the replicas.
func FreePort(tb testing.TB) int {
	tb.Helper()
	const roomForReplicas = 50 // 13 of them, three ports each
	port, err := loopback.Ports(roomForReplicas)
	if err != nil {
		tb.Fatal(err)
	}
	return port
}

// HostsHere is the value of --hosts for four replicas on this machine.
func HostsHere() string { return strings.Join(slices.Repeat([]string{loopback.Host()}, 4), ",") }

// Port is the NFS port in a private network.
const Port = 2049

// Patience is how long a test waits for what must happen. It bounds a hang only: no check depends on how busy the
// machine is.
const Patience = 3 * time.Minute

// Await polls until the condition holds, as no event comes from other processes.
func Await(t testing.TB, what string, holds func() bool, state func() string) {
	t.Helper()
	deadline := time.After(Patience)
	poll := time.NewTicker(50 * time.Millisecond)
	defer poll.Stop()
	for !holds() {
		select {
		case <-poll.C:
		case <-deadline:
			t.Fatalf("waited %v for %s; it is: %s", Patience, what, state())
		}
	}
}
