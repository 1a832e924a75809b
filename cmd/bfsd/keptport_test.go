package main

import (
	"context"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"bfsd/internal/client/nfsclient"
	"bfsd/internal/server"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/loopback"
	"bfsd/internal/test/tier"
)

// While a gateway restarts, systemd keeps its port and the standard port open: clients can connect, and the next process answers their
// calls. This test is systemd.
func TestThePortsStayOpenWhileAGatewayRestarts(t *testing.T) {
	tier.Check(t)
	dir := initCluster(t)
	notices, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: filepath.Join(t.TempDir(), "notify"), Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	defer notices.Close()
	s := harness.Local(t)
	free := func() string { return net.JoinHostPort(loopback.Host(), strconv.Itoa(harness.FreePort(t))) }
	addr, standard := free(), net.JoinHostPort(loopback.Host(), server.StandardPort)
	// start runs a gateway as systemd does, with the sockets that it has kept.
	start := func(addr string, kept ...*os.File) *harness.Server {
		t.Helper()
		gateway := s.Command(t.Context(), "gateway", "--config", filepath.Join(dir, "cluster.toml"), "--key", filepath.Join(dir, "gateway-100/key"), "--nfs", addr)
		cmd := exec.CommandContext(context.WithoutCancel(t.Context()), "sh", append([]string{"-c", `LISTEN_PID=$$ exec "$0" "$@"`}, gateway.Args...)...)
		cmd.Env = slices.Concat(gateway.Env, []string{"NOTIFY_SOCKET=" + notices.LocalAddr().String()})
		if kept != nil {
			cmd.Env = append(cmd.Env, "LISTEN_FDS="+strconv.Itoa(len(kept)))
			cmd.ExtraFiles = kept
		}
		g := s.Launch(cmd)
		g.AwaitReady()
		return g
	}
	// told returns the gateway's next message to systemd, and the socket that came with it.
	told := func() (string, *os.File) {
		t.Helper()
		if err := notices.SetReadDeadline(time.Now().Add(harness.Patience)); err != nil {
			t.Fatal(err)
		}
		text, rights := make([]byte, 1000), make([]byte, 1000)
		n, m, _, _, err := notices.ReadMsgUnix(text, rights)
		harness.Must(t, err)
		messages, err := syscall.ParseSocketControlMessage(rights[:m])
		if err != nil || len(messages) == 0 {
			return string(text[:n]), nil
		}
		fds, err := syscall.ParseUnixRights(&messages[0])
		if err != nil || len(fds) != 1 {
			t.Fatalf("the gateway sent the descriptors %v: %v", fds, err)
		}
		return string(text[:n]), os.NewFile(uintptr(fds[0]), "kept")
	}

	// stored returns the socket at addr, which the gateway's next message must ask systemd to keep.
	stored := func(addr string) *os.File {
		t.Helper()
		message, kept := told()
		if !strings.HasPrefix(message, "FDSTORE=1\n") || kept == nil {
			t.Fatalf("the gateway told systemd %q, with %v", message, kept)
		}
		t.Cleanup(func() { kept.Close() })
		l, err := net.FileListener(kept)
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		if l.Addr().String() != addr {
			t.Fatalf("the gateway has systemd keep %v, want %s", l.Addr(), addr)
		}
		return kept
	}

	first := start(addr)
	kept := []*os.File{stored(addr), stored(standard)}
	first.Stop()
	var clients []*nfsclient.Client
	for _, addr := range []string{addr, standard} {
		c, err := nfsclient.Dial(t.Context(), addr)
		if err != nil {
			t.Fatalf("during the restart: %v", err)
		}
		defer c.Close()
		clients = append(clients, c)
	}
	second := start(addr, kept...)
	for _, c := range clients {
		if err := c.Null(t.Context()); err != nil {
			t.Errorf("after the restart: %v", err)
		}
	}
	second.Stop()

	other := free()
	start(other, kept...) // the unit has changed
	if message, _ := told(); !strings.HasPrefix(message, "FDSTOREREMOVE=1\n") {
		t.Errorf("with another address the gateway told systemd %q", message)
	}
	stored(standard)
	stored(other)
}
