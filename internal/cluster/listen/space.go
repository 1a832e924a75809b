package listen

import (
	"context"
	"net"
	"net/netip"
	"runtime"

	"bfsd/nfs/nlm"
	"bfsd/nfs/rpcbind"
)

// Space is a network namespace: a name in /run/netns, a path, or "" for the process's own.
//
// It is for a gateway on the machine that mounts it. That machine's lock manager occupies port 111 of all its
// addresses, so the gateway's needs an address that looks like another machine's to the kernel. Only the side that
// clients call is in the namespace: the gateway connects to replicas from the process's own.
type Space string

// inside creates a socket on a thread inside a namespace.
func inside[S any](s Space, open func() (S, error)) (made S, err error) {
	if s == "" {
		return open()
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread() // never unlocked, so the thread ends with this goroutine and is not reused
		if err = s.enter(); err == nil {
			made, err = open()
		}
	}()
	<-done
	return made, err
}

// Do runs f on a thread inside the namespace.
func (s Space) Do(f func() error) error {
	_, err := inside(s, func() (struct{}, error) { return struct{}{}, f() })
	return err
}

// TCP is like the function TCP.
func (s Space) TCP(ctx context.Context, what, addr string) (net.Listener, error) {
	return inside(s, func() (net.Listener, error) { return TCP(ctx, what, addr) })
}

// UDP opens a socket; what names its purpose in errors.
func (s Space) UDP(ctx context.Context, what string, addr netip.AddrPort) (*net.UDPConn, error) {
	return inside(s, func() (*net.UDPConn, error) {
		pc, err := new(net.ListenConfig).ListenPacket(ctx, "udp", addr.String())
		if err != nil {
			return nil, listenError(what, addr.String(), err)
		}
		return pc.(*net.UDPConn), nil
	})
}

// Dialer connects to clients from the namespace.
func (s Space) Dialer(local netip.Addr) rpcbind.Dialer {
	return spaceDialer{s, nlm.DialFrom(local)}
}

type spaceDialer struct {
	space Space
	rpcbind.Dialer
}

// DialContext implements rpcbind.Dialer. The address must be an IP address: a name would be resolved on another thread,
// outside the namespace.
func (d spaceDialer) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	return inside(d.space, func() (net.Conn, error) { return d.Dialer.DialContext(ctx, network, address) })
}
