package resolve

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"net/netip"
	"runtime"
	"syscall"
)

// The reserved ports from which Linux's NFS client calls.
const (
	reservedFirst = 665
	reservedCount = 1024 - reservedFirst
)

// ConnectReserved is a [Connect] for TCP that calls from a reserved port, as NFS servers demand of
// other hosts. It uses an ordinary port if the process may not bind one, or if all are in use. So it
// does on Linux's loopback, where bfsd knows the caller's user, and mounts need the few ports.
func ConnectReserved(ctx context.Context, network, addr string) (net.Conn, error) {
	to, err := netip.ParseAddrPort(addr)
	if err != nil || (runtime.GOOS == "linux" && to.Addr().IsLoopback()) {
		return new(net.Dialer).DialContext(ctx, network, addr)
	}
	start := rand.IntN(reservedCount) //nolint:gosec // it only spreads the attempts
	for i := range reservedCount {
		from := &net.TCPAddr{Port: reservedFirst + (start+i)%reservedCount}
		dialer := net.Dialer{LocalAddr: from, Control: reuseAddress}
		conn, err := dialer.DialContext(ctx, network, addr)
		if errors.Is(err, syscall.EACCES) {
			break
		}
		inUse := errors.Is(err, syscall.EADDRINUSE) || errors.Is(err, syscall.EADDRNOTAVAIL)
		if !inUse {
			return conn, err
		}
	}
	return new(net.Dialer).DialContext(ctx, network, addr)
}

// reuseAddress lets a socket bind a port that a connection to another server has, or has just had.
func reuseAddress(_, _ string, raw syscall.RawConn) error {
	var setErr error
	err := raw.Control(func(fd uintptr) {
		setErr = syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1)
	})
	return errors.Join(err, setErr)
}
