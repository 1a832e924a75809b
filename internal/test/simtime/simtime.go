// Package simtime runs a test of several replicas in simulated time (testing/synctest). Timeouts then cost nothing, and a busy
// machine makes no call late. Time stands still while a goroutine waits for a socket, so such a test gets a network in memory. It
// has no faults: package replica/world has those.
package simtime

import (
	"context"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"bfsd/replica/auth"
	"bfsd/replica/client"
	"bfsd/replica/config"
)

// networks maps each running test to its *network.
var networks sync.Map

type network struct {
	listeners sync.Map // by address
	clients   sync.Map // the last one of each principal
}

// Test runs f in simulated time.
func Test(t *testing.T, f func(*testing.T)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		networks.Store(t, &network{})
		t.Cleanup(func() {
			networks.Delete(t)
			time.Sleep(time.Second) // for what is still on the lines: time stops when the test has ended
		})
		f(t)
	})
}

// Listen listens on the network of a Test, or by TCP in other tests.
func Listen(t testing.TB, addr string) net.Listener {
	t.Helper()
	n, simulated := networks.Load(t)
	if !simulated {
		l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", addr)
		if err != nil {
			t.Fatal(err)
		}
		return l
	}
	l := &listener{addr: net.TCPAddrFromAddrPort(netip.MustParseAddrPort(addr)), conns: make(chan net.Conn), closed: make(chan struct{})}
	l.close = sync.OnceFunc(func() { close(l.closed) })
	n.(*network).listeners.Store(addr, l)
	return l
}

// Dialer returns the function that connects over the network of a Test, or nil in other tests.
func Dialer(t testing.TB) func(ctx context.Context, addr string) (net.Conn, error) {
	if n, simulated := networks.Load(t); simulated {
		return n.(*network).dial
	}
	return nil
}

// Client makes a client of a group, in a Test or in another test. In a Test, it closes an earlier one with the same key, which would
// keep its links.
func Client(t testing.TB, cluster *config.Cluster, keys *auth.Keyring) (*client.Client, error) {
	quiet := slog.New(slog.DiscardHandler)
	found, simulated := networks.Load(t)
	if !simulated {
		return client.Dial(cluster, keys, quiet)
	}
	n := found.(*network)
	if earlier, ok := n.clients.Load(keys.Self()); ok {
		earlier.(*client.Client).Close()
	}
	c, err := client.DialToServe(cluster, keys, quiet, n.dial)
	if err == nil {
		n.clients.Store(keys.Self(), c)
	}
	return c, err
}

func (n *network) dial(ctx context.Context, addr string) (net.Conn, error) {
	refused := &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
	found, ok := n.listeners.Load(addr)
	if !ok {
		return nil, refused
	}
	l := found.(*listener)
	caller, left := net.Pipe()
	right, server := net.Pipe()
	go relay(left, right)
	go relay(right, left)
	select {
	case l.conns <- conn{server, l.addr}:
		return conn{caller, l.addr}, nil
	case <-l.closed:
		caller.Close()
		return nil, refused
	case <-ctx.Done():
		caller.Close()
		return nil, ctx.Err()
	}
}

// delay is how long bytes take. Without one, a test that calls again and again would keep all timers from firing.
const delay = time.Millisecond

// relay is one direction of the line between two pipes, which have no buffers of their own.
func relay(to, from net.Conn) {
	type segment struct {
		data []byte
		due  time.Time
	}
	line := make(chan segment, 256)
	go func() {
		defer close(line)
		for buf := make([]byte, 32<<10); ; {
			n, err := from.Read(buf)
			if err != nil {
				return
			}
			line <- segment{slices.Clone(buf[:n]), time.Now().Add(delay)}
		}
	}()
	defer to.Close()
	for s := range line {
		time.Sleep(time.Until(s.due))
		if _, err := to.Write(s.data); err != nil {
			from.Close() // its writer learns of the end, and the line runs empty
		}
	}
}

// conn gives a pipe a TCP address, by which the replicas count connections.
type conn struct {
	net.Conn
	addr net.Addr
}

func (c conn) LocalAddr() net.Addr  { return c.addr }
func (c conn) RemoteAddr() net.Addr { return c.addr }

type listener struct {
	addr   net.Addr
	conns  chan net.Conn
	closed chan struct{}
	close  func()
}

func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *listener) Close() error {
	l.close()
	return nil
}

func (l *listener) Addr() net.Addr { return l.addr }
