package transport

import (
	"context"
	"net"
	"sync"
)

// Port keeps a listener open for one transport after another. Connections that arrive between two
// of them wait for the second.
type Port struct {
	listener net.Listener
	arrivals chan arrival
	ctx      context.Context
	cancel   context.CancelFunc
	running  sync.WaitGroup
}

type arrival struct {
	conn net.Conn
	err  error
}

// NewPort takes over a listener.
func NewPort(l net.Listener) *Port {
	p := &Port{listener: l, arrivals: make(chan arrival)}
	p.ctx, p.cancel = context.WithCancel(context.Background())
	p.running.Go(p.accept)
	return p
}

func (p *Port) accept() {
	for p.ctx.Err() == nil {
		conn, err := p.listener.Accept()
		select {
		case p.arrivals <- arrival{conn, err}:
		case <-p.ctx.Done():
			if err == nil {
				conn.Close()
			}
		}
	}
}

// Listener returns a listener whose Close leaves the port open.
func (p *Port) Listener() net.Listener {
	l := &portListener{port: p}
	l.ctx, l.cancel = context.WithCancel(p.ctx)
	return l
}

// Close closes the port. Close its transport first.
func (p *Port) Close() error {
	p.cancel()
	defer p.running.Wait()
	return p.listener.Close()
}

type portListener struct {
	port   *Port
	ctx    context.Context
	cancel context.CancelFunc
}

func (l *portListener) Accept() (net.Conn, error) {
	if l.ctx.Err() != nil {
		return nil, net.ErrClosed
	}
	select {
	case a := <-l.port.arrivals:
		return a.conn, a.err
	case <-l.ctx.Done():
		return nil, net.ErrClosed
	}
}

func (l *portListener) Close() error {
	l.cancel()
	return nil
}

func (l *portListener) Addr() net.Addr { return l.port.listener.Addr() }
