package resolve

import (
	"context"
	"fmt"
	"net"
	"time"
)

// headStart is how long an address is tried alone before the next one joins it. net.Dialer waits as
// long between IPv6 and IPv4 (RFC 6555).
const headStart = 300 * time.Millisecond

// Dial connects to HOST:PORT by TCP. If the host has no known address, the error is an [*Error].
func Dial(ctx context.Context, addr string) (net.Conn, error) {
	return DialWith(ctx, new(net.Dialer).DialContext, addr)
}

// Probe reports why HOST:PORT accepts no connection within a timeout, which starts after the look-up.
func Probe(ctx context.Context, addr string, timeout time.Duration) error {
	ctx, cancel := WithTimeout(ctx, timeout, addr)
	defer cancel()
	conn, err := Dial(ctx, addr)
	if err == nil {
		conn.Close()
	}
	return err
}

// Connect is the DialContext of a net.Dialer.
type Connect func(ctx context.Context, network, addr string) (net.Conn, error)

// DialWith is [Dial] with a function that connects to each IP address.
func DialWith(ctx context.Context, connect Connect, addr string) (net.Conn, error) {
	host, ok := nameIn(addr)
	if !ok {
		return connect(ctx, "tcp", addr)
	}
	ips, err := Host(ctx, host)
	if err != nil {
		return nil, err
	}
	_, port, _ := net.SplitHostPort(addr) // nameIn has checked it
	conn, err := race(ctx, connect, ips, port)
	if err == nil {
		return conn, nil
	}
	if n := hosts.Load().known(host); n.err != nil {
		return nil, fmt.Errorf("%w; that is the last known address: %w", err, &Error{Host: host, Took: n.took, Err: n.err})
	}
	return nil, err
}

type attempt struct {
	conn net.Conn
	err  error
}

// race returns the first connection to any of the addresses, or the error of the first address,
// which the resolver prefers. ips is not empty.
func race(ctx context.Context, connect Connect, ips []net.IPAddr, port string) (net.Conn, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	over := make(chan struct{})
	defer close(over)
	attempts := make([]attempt, len(ips))
	ended := make(chan *attempt)
	try := func(i int) {
		a := &attempts[i]
		a.conn, a.err = connect(ctx, "tcp", net.JoinHostPort(ips[i].String(), port))
		select {
		case ended <- a:
		case <-over:
			if a.err == nil {
				a.conn.Close()
			}
		}
	}
	for started, failed := 0, 0; failed < len(ips); {
		var next <-chan time.Time
		if started < len(ips) {
			go try(started)
			started++
			next = time.After(headStart)
		}
		select {
		case a := <-ended:
			if a.err == nil {
				return a.conn, nil
			}
			failed++
		case <-next:
		}
	}
	return nil, attempts[0].err
}
