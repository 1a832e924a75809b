package listen

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
)

// Movable is a listener whose addresses change while it is served. Connections outlive the address at
// which they came. Any goroutine may use it.
type Movable struct {
	open     func(addr string) (net.Listener, error)
	accepted chan accepted
	closed   chan struct{}

	mu      sync.Mutex
	sockets map[string]*socket // by the address that Set got; nil after Close
	addr    net.Addr           // of the newest socket
}

type accepted struct {
	conn net.Conn
	err  error
}

type socket struct {
	net.Listener
	closed chan struct{}
}

// NewMovable returns a listener without an address.
func NewMovable(open func(addr string) (net.Listener, error)) *Movable {
	return &Movable{open: open, accepted: make(chan accepted), closed: make(chan struct{}), sockets: map[string]*socket{}, addr: &net.TCPAddr{}}
}

// Set listens at these addresses, and at no others. After an error it listens as before. After
// Close it does nothing.
func (m *Movable) Set(addrs ...string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.sockets == nil {
		return nil
	}
	before := slices.Collect(maps.Keys(m.sockets))
	if err := m.set(addrs); err != nil {
		return errors.Join(err, m.set(before))
	}
	return nil
}

// set closes first: a socket for all addresses of the machine cannot stand beside one for a single
// address with the same port.
func (m *Movable) set(addrs []string) error {
	addrs = slices.DeleteFunc(slices.Clone(addrs), func(addr string) bool {
		return slices.ContainsFunc(addrs, func(other string) bool { return covers(other, addr) && !covers(addr, other) })
	})
	for addr, s := range m.sockets {
		if !slices.Contains(addrs, addr) {
			close(s.closed)
			s.Close()
			delete(m.sockets, addr)
		}
	}
	for _, addr := range addrs {
		if m.sockets[addr] != nil || slices.ContainsFunc(slices.Collect(maps.Values(m.sockets)), func(s *socket) bool { return isAt(s, addr) }) {
			continue
		}
		l, err := m.listen(addr)
		if err != nil {
			return err
		}
		m.sockets[addr], m.addr = &socket{l, make(chan struct{})}, l.Addr()
		go m.sockets[addr].accept(m.accepted)
	}
	return nil
}

func (m *Movable) listen(addr string) (net.Listener, error) {
	at := numeric(addr)
	l, err := m.open(at)
	if err != nil && at != addr {
		return nil, fmt.Errorf("%s is %s: %w", addr, at, err)
	}
	return l, err
}

// covers reports whether wide stands for all addresses of the machine, with the port of addr.
func covers(wide, addr string) bool {
	host, port, err := net.SplitHostPort(wide)
	_, other, _ := net.SplitHostPort(addr)
	return err == nil && port == other && (host == "" || net.ParseIP(host).IsUnspecified())
}

func (s *socket) accept(to chan<- accepted) {
	for {
		conn, err := s.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		select {
		case to <- accepted{conn, err}:
		case <-s.closed:
			if err == nil {
				conn.Close()
			}
			return
		}
	}
}

// Accept implements net.Listener.
func (m *Movable) Accept() (net.Conn, error) {
	select {
	case a := <-m.accepted:
		return a.conn, a.err
	case <-m.closed:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (m *Movable) Close() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.sockets == nil {
		return nil
	}
	close(m.closed)
	err := m.set(nil)
	m.sockets = nil
	return err
}

// Addr returns the address that was opened last.
func (m *Movable) Addr() net.Addr {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.addr
}
