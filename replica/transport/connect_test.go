package transport

import (
	"context"
	"errors"
	"net"
	"os"
	"strconv"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"bfsd/internal/base/resolve/resolvetest"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
	"bfsd/replica/wire"
)

// mutePort returns a port of 127.0.0.1 where connection requests are silently dropped, because the backlog is full.
// open accepts the waiting connections.
func mutePort(t *testing.T) (addr string, open func() net.Conn) {
	t.Helper()
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	kit.Must(t, err)
	file := os.NewFile(uintptr(fd), "listener")
	defer file.Close()
	kit.Must(t, unix.Bind(fd, &unix.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}))
	kit.Must(t, unix.Listen(fd, 0))
	name, err := unix.Getsockname(fd)
	kit.Must(t, err)
	addr = net.JoinHostPort("127.0.0.1", strconv.Itoa(name.(*unix.SockaddrInet4).Port))
	l, err := net.FileListener(file)
	kit.Must(t, err)
	t.Cleanup(func() { l.Close() })
	full, err := net.Dial("tcp", addr)
	kit.Must(t, err)
	t.Cleanup(func() { full.Close() })
	return addr, func() net.Conn {
		c, err := l.Accept()
		kit.Must(t, err)
		return c
	}
}

// An unanswered connection attempt ends after ConnectTimeout, long before the timeout for the handshake.
// TCP alone would retry only after 1, 2, 4 … seconds.
func TestAnUnansweredConnectionAttemptEndsSoon(t *testing.T) {
	g := newGroup(t, 1, "gateway")
	g.quick = func(c *Config) { c.ConnectTimeout = 50 * time.Millisecond }
	client := g.make(t, clientP(100), ignore)
	addr, open := mutePort(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute) // the kernel itself gives up after two
	defer cancel()
	var timeout net.Error
	if c, err := client.cfg.connect(ctx, addr); !errors.As(err, &timeout) || !timeout.Timeout() {
		t.Fatalf("connecting gave %v, %v; want a timeout", c, err)
	}
	if ctx.Err() != nil {
		t.Fatal("connecting used up the whole context")
	}
	open().Close()
	eventually(t, "an attempt succeeds", func() bool {
		c, err := client.cfg.connect(ctx, addr)
		if err != nil {
			return false
		}
		c.Close()
		return true
	})
}

func TestConnectTriesEveryAddressOfAName(t *testing.T) {
	l, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	_, port, err := net.SplitHostPort(l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	client := newGroup(t, 1, "gateway").make(t, clientP(100), ignore)
	c, err := client.cfg.connect(t.Context(), net.JoinHostPort("localhost", port)) // if localhost also has an IPv6 address, nobody listens there
	if err != nil {
		t.Fatal(err)
	}
	c.Close()
	if _, err := client.cfg.connect(t.Context(), "127.0.0.1"); err == nil {
		t.Error("an address without a port was dialed")
	}
}

// A transport tells its owner when a peer's link has ended.
func TestTheEndOfALinkIsReported(t *testing.T) {
	g := newGroup(t, 1, "gateway")
	down := make(chan wire.Principal, 16)
	g.quick = func(c *Config) {
		if c.Self.Role == wire.RoleClient {
			c.Down = func(p wire.Principal) { down <- p }
		}
	}
	replica := g.start(t, replicaP(0), ignore)
	client := g.start(t, clientP(100), ignore)
	eventually(t, "a link", connected(t, client, replicaP(0)))
	select {
	case p := <-down:
		t.Fatalf("the working link to %v is reported as ended", p)
	default:
	}
	replica.Close()
	if p := <-down; p != replicaP(0) {
		t.Errorf("the end of the link to %v is reported, want replica 0", p)
	}
	if client.Connected(replicaP(0)) {
		t.Error("the client still has a link")
	}
}

func TestALookUpTakesNoTimeFromTheHandshake(t *testing.T) {
	tier.Slow(t)
	const timeout = 500 * time.Millisecond
	resolvetest.Slow(t, 2*timeout)
	g := newGroup(t, 1, "gateway")
	g.cluster.Replicas[0].Peer = resolvetest.Named(g.cluster.Replicas[0].Peer)
	g.quick = func(c *Config) { c.HandshakeTimeout = timeout }
	g.start(t, replicaP(0), ignore)
	client := g.start(t, clientP(100), ignore)
	eventually(t, "a link", connected(t, client, replicaP(0)))
}
