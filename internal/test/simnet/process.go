package simnet

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"syscall"
	"time"
)

// Process owns ports and connections on a machine.
type Process struct {
	machine *Machine
	dead    bool
}

// Start returns a new process. A machine without power boots first, and resets the connections that
// it knows nothing of.
func (m *Machine) Start() *Process {
	m.net.mu.Lock()
	defer m.net.mu.Unlock()
	m.off = false
	for _, c := range m.net.conns {
		if c.machine == m && c.closed && c.peer.in.over == nil {
			c.peer.in.over, c.peer.in.overAt = syscall.ECONNRESET, time.Now()
			c.peer.in.wake()
		}
	}
	return &Process{machine: m}
}

// Kill takes the process off the network for good. The operating system tells the other ends,
// unless the machine has lost its power: then they hear of it at its next Start.
func (p *Process) Kill(power bool) {
	m, n := p.machine, p.machine.net
	n.mu.Lock()
	defer n.mu.Unlock()
	p.dead, m.off = true, m.off || power
	for _, c := range slices.Clone(n.conns) {
		switch {
		case c.owner != p:
		case power:
			c.peer.in.dropAfter(time.Now().Add(n.line(m, c.peer.machine).Delay))
			c.end(nil)
		default:
			c.end(syscall.ECONNRESET)
		}
	}
	for _, l := range n.doors {
		if l.owner == p {
			l.end()
		}
	}
}

// Dial connects to an IP address and port.
func (p *Process) Dial(ctx context.Context, addr string) (net.Conn, error) {
	to, err := netip.ParseAddrPort(addr)
	if err != nil {
		return nil, err
	}
	c, err := p.dial(ctx, to)
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Addr: net.TCPAddrFromAddrPort(to), Err: err}
	}
	return c, nil
}

func (p *Process) dial(ctx context.Context, to netip.AddrPort) (*conn, error) {
	m, n := p.machine, p.machine.net
	n.mu.Lock()
	defer n.mu.Unlock()
	other := n.machine(to.Addr())
	there, back := n.line(m, other), n.line(other, m)
	answered := time.Now().Add(there.Delay + back.Delay)
	n.mu.Unlock()
	await(ctx.Done(), answered)
	n.mu.Lock()
	if there.Cut || back.Cut || other.off {
		n.mu.Unlock()
		<-ctx.Done() // TCP tries again after a second, which is the time that a transport gives it
		n.mu.Lock()
	}
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	l := n.doors[to]
	if p.dead || l == nil || len(l.waiting) == cap(l.waiting) {
		return nil, syscall.ECONNREFUSED
	}
	n.ports++
	from := m.IP
	if other == m { // as Linux chooses
		from = to.Addr()
	}
	here := net.TCPAddrFromAddrPort(netip.AddrPortFrom(from, n.ports))
	a := &conn{machine: m, owner: p, local: here, remote: l.Addr(), began: time.Now()}
	b := &conn{machine: other, owner: l.owner, local: a.remote, remote: here, began: a.began}
	a.peer, b.peer = b, a
	n.conns = append(n.conns, a, b)
	l.waiting <- b
	return a, nil
}

// listener is open while it is among the network's doors.
type listener struct {
	owner   *Process
	addr    netip.AddrPort
	waiting chan *conn
}

// Listen opens a port at one of the machine's IP addresses.
func (p *Process) Listen(addr string) (net.Listener, error) {
	at, err := netip.ParseAddrPort(addr)
	if err != nil {
		return nil, err
	}
	n, l := p.machine.net, &listener{owner: p, addr: at, waiting: make(chan *conn, 128)}
	n.mu.Lock()
	defer n.mu.Unlock()
	switch {
	case p.dead || n.machines[at.Addr()] != p.machine:
		err = syscall.EADDRNOTAVAIL
	case n.doors[at] != nil:
		err = syscall.EADDRINUSE
	default:
		n.doors[at] = l
		return l, nil
	}
	return nil, &net.OpError{Op: "listen", Net: "tcp", Addr: l.Addr(), Err: err}
}

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	if c, ok := <-l.waiting; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}

// Close implements net.Listener.
func (l *listener) Close() error {
	n := l.owner.machine.net
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.doors[l.addr] == l {
		l.end()
	}
	return nil
}

func (l *listener) end() {
	delete(l.owner.machine.net.doors, l.addr)
	close(l.waiting)
	for c := range l.waiting {
		c.end(syscall.ECONNRESET)
	}
}

// Addr implements net.Listener.
func (l *listener) Addr() net.Addr { return net.TCPAddrFromAddrPort(l.addr) }
