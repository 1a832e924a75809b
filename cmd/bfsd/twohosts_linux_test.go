package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"bfsd/internal/client/nfsclient"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/netns"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/testbin"
)

// The addresses of a twoHosts.
const (
	serverAddress   = "10.9.0.1"
	officeAddress   = "10.1.0.7"
	labAddress      = "10.2.0.7"
	strangerAddress = "10.3.0.7"

	officeNetwork = "10.1.0.0/16"
	labNetwork    = "10.2.0.0/16"

	sharedNFS = serverAddress + ":12049" // for bfsd up
)

// twoHosts is a private network. All bfsd processes run on its server, and all other addresses are on its client.
type twoHosts struct {
	t              *testing.T
	server, client *netns.Namespace
	dir            string // of the cluster
	dials          atomic.Uint32
}

func newTwoHosts(t *testing.T) *twoHosts {
	prereq.Kernel(t, netns.Available())
	space := func() *netns.Namespace {
		n, err := netns.New(t.Context())
		kit.Must(t, err)
		t.Cleanup(func() { kit.Must(t, n.Close()) })
		return n
	}
	s := &twoHosts{t: t, server: space(), client: space(), dir: filepath.Join(t.TempDir(), "cluster")}
	kit.Must(t, s.server.IP(t.Context(), "link add eth0 type veth peer name eth0 netns "+s.client.Path(), "addr add "+serverAddress+"/8 dev eth0", "link set eth0 up"))
	for _, addr := range []string{officeAddress, labAddress, strangerAddress} {
		kit.Must(t, s.client.IP(t.Context(), "addr add "+addr+"/8 dev eth0", "link set eth0 up"))
	}
	return s
}

func (s *twoHosts) config() string { return filepath.Join(s.dir, "cluster.toml") }

// placement returns the flags of bfsd init and bfsd backup restore for a small cluster on the server.
func (s *twoHosts) placement() []string {
	hosts := strings.Join(slices.Repeat([]string{serverAddress}, 4), ",")
	return []string{"--dir", s.dir, "--hosts", hosts, "--durability", "os", "--max-bytes", "64MiB"}
}

func (s *twoHosts) command(args ...string) *exec.Cmd {
	return s.server.Command(context.WithoutCancel(s.t.Context()), testbin.Build(s.t, harness.Local(s.t).Build), args...)
}

// start returns a process once it is ready.
func (s *twoHosts) start(args ...string) *harness.Server {
	s.t.Helper()
	return harness.Local(s.t).Launch(s.command(args...)).AwaitReady()
}

// exit runs a command, and returns its exit code and all that it has printed.
func (s *twoHosts) exit(args ...string) (code int, said string) {
	s.t.Helper()
	said, err := harness.CombinedOutput(s.t, s.command(args...))
	failed, hasCode := errors.AsType[*exec.ExitError](err)
	if hasCode {
		return failed.ExitCode(), said
	}
	kit.Must(s.t, err)
	return 0, said
}

// toLevel10 makes a cluster that has not run one of release 0.11, with other exports.
func toLevel10(t *testing.T, config, exports string) {
	file := regexp.MustCompile(`(?m)^rules = \d+`).ReplaceAllString(kit.Read(t, config), "rules = 10")
	file = regexp.MustCompile(`(?m)^\[\[export\]\]\n([^\[\n].*\n)*`).ReplaceAllString(file, "")
	kit.Write(t, config, file+exports, 0o644)
}

func (s *twoHosts) awaitLevel11() {
	s.t.Helper()
	var said string
	harness.Await(s.t, "feature level 11", func() bool {
		_, said = s.exit("status", "--json", "--config", s.config())
		var report harness.Status
		err := json.NewDecoder(strings.NewReader(said)).Decode(&report)
		return err == nil && report.Level() >= 11
	}, func() string { return said })
}

// origin is where a connection comes from.
type origin struct {
	address  string
	reserved bool   // its port
	account  uint32 // owns the socket
}

func (o origin) isOwn() bool { return o.address == serverAddress || o.address == "127.0.0.1" }

func (s *twoHosts) dial(from origin, to string) (nc net.Conn, err error) {
	space, local := s.client, &net.TCPAddr{IP: net.ParseIP(from.address)}
	if from.isOwn() {
		space = s.server
	}
	if from.reserved {
		local.Port = 1 + int(s.dials.Add(1)%1023)
	}
	dialer := net.Dialer{LocalAddr: local, Control: func(_, _ string, raw syscall.RawConn) error {
		var set error
		err := raw.Control(func(fd uintptr) {
			set = errors.Join(
				syscall.Fchown(int(fd), int(from.account), int(from.account)),
				syscall.SetsockoptLinger(int(fd), syscall.SOL_SOCKET, syscall.SO_LINGER, &syscall.Linger{Onoff: 1}), // frees the port at once
			)
		})
		return errors.Join(err, set)
	}}
	err = space.Do(func() (err error) {
		nc, err = dialer.DialContext(s.t.Context(), "tcp", to)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("connecting from %+v: %w", from, err)
	}
	return nc, nil
}

// want runs a command on the cluster, which must end with a code, and say all of some texts.
func (s *twoHosts) want(code int, line string, texts ...string) string {
	s.t.Helper()
	got, said := s.exit(append(strings.Fields(line), "--config", s.config())...)
	lacks := slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(said, text) })
	if got != code || lacks {
		s.t.Fatalf("bfsd %s exits with %d, want %d, and this to say %q:\n%s", line, got, code, texts, said)
	}
	return said
}

// wantMount fails unless a host's mount of / through the gateway of bfsd up is admitted, or refused.
func (s *twoHosts) wantMount(from string, admitted bool) {
	s.t.Helper()
	nc, err := s.dial(origin{address: from, reserved: true}, sharedNFS)
	kit.Must(s.t, err)
	c := nfsclient.New(nc)
	defer c.Close()
	_, err = c.Mount(s.t.Context(), "/")
	refused := err != nil && isRefusal(err)
	if (admitted && err != nil) || (!admitted && !refused) {
		s.t.Fatalf("the mount of %s should be admitted: %v. Its error is %v", from, admitted, err)
	}
}
