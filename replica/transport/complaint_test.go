package transport

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"bfsd/replica/wire"
)

// slowLine is a network in memory that carries 64 kB a second on each connection, in each direction.
type slowLine struct {
	net.Listener
	incoming     chan net.Conn
	closed       chan struct{}
	full         atomic.Bool // it takes no new connection
	dials, bytes atomic.Int64
}

func (s *slowLine) dial(context.Context, string) (net.Conn, error) {
	s.dials.Add(1)
	if s.full.Load() {
		return nil, errors.New("too many handshakes")
	}
	client, near := net.Pipe()
	far, server := net.Pipe()
	go s.carry(near, far)
	go s.carry(far, near)
	s.incoming <- server
	return client, nil
}

func (s *slowLine) carry(from, to net.Conn) {
	defer to.Close()
	pace := time.NewTicker(100 * time.Millisecond)
	defer pace.Stop()
	packet := make([]byte, 6400)
	for range pace.C {
		n, err := from.Read(packet)
		if err != nil {
			return
		}
		s.bytes.Add(int64(n))
		if _, err := to.Write(packet[:n]); err != nil {
			return
		}
	}
}

func (s *slowLine) Accept() (net.Conn, error) {
	select {
	case c := <-s.incoming:
		return c, nil
	case <-s.closed:
		return nil, net.ErrClosed
	}
}

func (s *slowLine) Close() error {
	close(s.closed)
	return nil
}

// overSlowLine links a gateway to a replica, in simulated time.
func overSlowLine(t *testing.T, handler Handler, test func(t *testing.T, line *slowLine, gateway, replica *Transport)) {
	t.Helper()
	g := newGroup(t, 1, "gateway")
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Second) }) // for the line's last packets
		line := &slowLine{Listener: g.sockets[0], incoming: make(chan net.Conn, 8), closed: make(chan struct{})}
		g.sockets[0], g.quick = line, func(c *Config) { c.Dial = line.dial }
		replica, gateway := g.start(t, replicaP(0), handler), g.start(t, clientP(100), handler)
		time.Sleep(5 * time.Second)
		test(t, line, gateway, replica)
		time.Sleep(2 * time.Minute)
		if !replica.peer(clientP(100)).current().complaint.Stalled {
			t.Error("the complaint has not arrived")
		}
	})
}

func TestAComplaintRepeatsNoTransfer(t *testing.T) {
	const size = 512 << 10
	for _, upload := range []bool{true, false} {
		var arrived atomic.Int64
		count := func(_ wire.Principal, frame []byte) { arrived.Add(int64(len(frame))) }
		overSlowLine(t, count, func(t *testing.T, line *slowLine, gateway, replica *Transport) {
			t.Helper()
			if upload {
				gateway.Send(replicaP(0), make([]byte, size))
			} else {
				replica.Send(clientP(100), make([]byte, size))
			}
			time.Sleep(3 * time.Second)
			if err := gateway.Complain(Complaint{Stalled: true}); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Minute)
			if arrived.Load() != size || line.bytes.Load() > size+size/8 {
				t.Errorf("upload %v: %d of %d bytes have arrived, and the line has carried %d", upload, arrived.Load(), size, line.bytes.Load())
			}
		})
	}
}

func TestARefusedRenewalBacksOff(t *testing.T) {
	overSlowLine(t, func(wire.Principal, []byte) {}, func(t *testing.T, line *slowLine, gateway, _ *Transport) {
		t.Helper()
		line.full.Store(true)
		if err := gateway.Complain(Complaint{Stalled: true}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if dials := line.dials.Load(); dials > 15 {
			t.Errorf("%d dials in a minute", dials)
		}
		line.full.Store(false)
	})
}
