// Package harness runs real bfsd processes for tests: on loopback, or in a private network with Linux clients.
package harness

import (
	"bytes"
	"context"
	"net"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"bfsd/internal/test/kernelclient"
	"bfsd/internal/test/kernelclient/kerneltest"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/loopback"
	"bfsd/internal/test/race"
	"bfsd/internal/test/testbin"
	"bfsd/internal/test/tier"
)

// Site is a private network with running servers.
type Site struct {
	T       testing.TB
	Network *kernelclient.Network // nil: loopback
	Build   testbin.Variant       // of its bfsd processes
	Env     []string              // added to their environment
}

// NewSite makes a private network in which kernel clients can run. It skips the test if they cannot.
func NewSite(t testing.TB) *Site {
	t.Helper()
	s := &Site{T: t, Network: kerneltest.Network(t)}
	s.Network.RequestTimeout = s.Lifetime() / 6
	return s
}

// Local is a site on loopback. With BFSD_RACE its processes run with the race detector.
func Local(t testing.TB) *Site {
	return &Site{T: t, Build: testbin.Variant{Race: os.Getenv("BFSD_RACE") != ""}}
}

// Raced is a site on loopback whose processes run with the race detector, if the test does. That makes them five times slower, so
// only some tests use it, at least one for each kind of process.
func Raced(t testing.TB) *Site { return &Site{T: t, Build: testbin.Variant{Race: race.On}} }

// Host is the address on which the site's servers listen.
func (s *Site) Host() string {
	if s.Network == nil {
		return loopback.Host()
	}
	return kernelclient.Address
}

// Addr is the address of a port at the site.
func (s *Site) Addr(port int) string { return net.JoinHostPort(s.Host(), strconv.Itoa(port)) }

// Dial connects from the site.
func (s *Site) Dial(ctx context.Context, addr string) (net.Conn, error) {
	if s.Network == nil {
		return new(net.Dialer).DialContext(ctx, "tcp", addr)
	}
	return s.Network.Dial(ctx, addr)
}

// NFSPort returns a port for a gateway: Port in a private network, else a free one.
func (s *Site) NFSPort() int {
	if s.Network == nil {
		return FreePort(s.T)
	}
	return Port
}

// Lifetime bounds each process of the site. The end of a server ends the calls that wait for it, so
// a stuck test fails by itself.
func (s *Site) Lifetime() time.Duration {
	if _, benchmark := s.T.(*testing.B); benchmark {
		return 24 * time.Hour
	}
	return tier.Stretch(30*time.Minute, 3*time.Hour)
}

// Command prepares a bfsd process at the site.
func (s *Site) Command(ctx context.Context, args ...string) *exec.Cmd {
	s.T.Helper()
	return s.Program(ctx, testbin.Build(s.T, s.Build), args...)
}

// Program prepares a process of any program at the site.
func (s *Site) Program(ctx context.Context, path string, args ...string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(ctx, s.Lifetime())
	s.T.Cleanup(cancel)
	command := exec.CommandContext
	if s.Network != nil {
		command = s.Network.Command
	}
	cmd := command(ctx, path, args...)
	if s.Env != nil {
		cmd.Env = append(os.Environ(), s.Env...)
	}
	return cmd
}

// Run runs a bfsd command at the site, which must succeed, and returns its standard output.
func (s *Site) Run(args ...string) string {
	s.T.Helper()
	var out, errs bytes.Buffer
	cmd := s.Command(s.T.Context(), args...)
	cmd.Stdout, cmd.Stderr = &out, &errs
	err := Finish(s.T, cmd)
	if err != nil {
		s.T.Fatalf("bfsd %v: %v\n%s%s", args, err, &out, &errs)
	}
	return out.String()
}

// FreePort returns a port that stays free during the test, as do those after it, which bfsd up gives to the replicas.
func FreePort(tb testing.TB) int {
	tb.Helper()
	const roomForReplicas = 50 // 13 of them, three ports each
	port, err := loopback.Ports(roomForReplicas)
	kit.Must(tb, err)
	return port
}

// HostsHere is the value of --hosts for four replicas on this machine.
func HostsHere() string { return strings.Join(slices.Repeat([]string{loopback.Host()}, 4), ",") }

// Port is the NFS port in a private network.
const Port = 2049
