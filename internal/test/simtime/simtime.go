// Package simtime runs a test of several replicas in simulated time (testing/synctest). Timeouts then cost nothing, and a busy
// machine makes no call late. Time stands still while a goroutine waits for a socket, so such a test gets a network in memory. It
// has no faults and no delays: package replica/world has those.
package simtime

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"

	"bfsd/replica/auth"
	"bfsd/replica/client"
	"bfsd/replica/config"
)

// networks maps each running test to its *network.
var networks sync.Map

type network struct{ listeners sync.Map } // by address

// Test runs f in simulated time.
func Test(t *testing.T, f func(*testing.T)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		networks.Store(t, &network{})
		t.Cleanup(func() { networks.Delete(t) })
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

// Client makes a client of a group, in a Test or in another test. In a Test, it keeps its links against a later client with the
// same key until it is closed.
func Client(t testing.TB, cluster *config.Cluster, keys *auth.Keyring) (*client.Client, error) {
	quiet := slog.New(slog.DiscardHandler)
	if dial := Dialer(t); dial != nil {
		return client.DialToServe(cluster, keys, quiet, dial)
	}
	return client.Dial(cluster, keys, quiet)
}

func (n *network) dial(ctx context.Context, addr string) (net.Conn, error) {
	refused := &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
	found, ok := n.listeners.Load(addr)
	if !ok {
		return nil, refused
	}
	l := found.(*listener)
	// A pipe has no buffer, so two ends that both write first would wait for each other. The copies between two pipes hold some bytes.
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

func relay(to, from net.Conn) {
	_, _ = io.Copy(to, from) // the ends learn of an error when their pipes close
	to.Close()
	from.Close()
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
