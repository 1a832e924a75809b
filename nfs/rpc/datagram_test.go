package rpc

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"testing"
	"time"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
	"bfsd/nfs/xdr"
)

// startPackets is startServer for datagrams. It serves the test program, a program for TCP only, and one that returns a call's
// addresses.
func startPackets(t *testing.T, limits Limits, listen string) (*testServer, *net.UDPAddr) {
	t.Helper()
	ts := &testServer{started: make(chan struct{}, 1000), release: make(chan struct{})}
	whoami := func(_ context.Context, call *Call, reply *xdr.Encoder) Outcome {
		reply.String(call.Peer.String())
		reply.String(call.Local.String())
		reply.Bool(call.Datagram)
		return Success
	}
	ts.Server = NewServer(limits, slog.New(slog.DiscardHandler),
		Program{Number: testProg, Low: 2, High: 3, Serve: ts.serve, Datagrams: true},
		Program{Number: testProg + 1, Low: 1, High: 1, Serve: ts.serve},
		Program{Number: testProg + 2, Low: 1, High: 1, Serve: whoami, Datagrams: true},
	)
	addr, err := net.ResolveUDPAddr("udp", listen)
	kit.Must(t, err)
	pc, err := net.ListenUDP("udp", addr)
	kit.Must(t, err)
	served := make(chan error, 1)
	go func() { served <- ts.ServePacket(pc) }()
	t.Cleanup(func() {
		ts.Close()
		if err := <-served; !errors.Is(err, ErrServerClosed) {
			t.Errorf("ServePacket = %v, want ErrServerClosed", err)
		}
	})
	return ts, pc.LocalAddr().(*net.UDPAddr)
}

func dialUDP(t *testing.T, addr *net.UDPAddr) *net.UDPConn {
	t.Helper()
	nc, err := net.DialUDP("udp", nil, addr)
	kit.Must(t, err)
	t.Cleanup(func() { nc.Close() })
	return nc
}

func TestServePacket_answersCalls(t *testing.T) {
	_, addr := startPackets(t, Limits{}, "127.0.0.1:0")
	nc, ctx := dialUDP(t, addr), kit.Within(t, kit.Patience)
	data := bytes.Repeat([]byte("d"), 8000)
	got, err := CallPacket(ctx, nc, Call{Prog: testProg, Vers: 2, Proc: procEcho}, func(e *xdr.Encoder) { e.Opaque(data) })
	if err != nil {
		t.Fatal(err)
	}
	if b := xdr.NewDecoder(got).Opaque(1 << 20); !bytes.Equal(b, data) {
		t.Errorf("echo of %d bytes: %d", len(data), len(b))
	}
	for _, c := range []struct {
		prog, vers, proc uint32
		want             Outcome
	}{
		{testProg, 4, 0, ProgMismatch}, {testProg, 2, 99, ProcUnavail}, {testProg + 1, 1, 0, ProgUnavail}, {testProg, 2, procPanic, SystemErr},
	} {
		_, err := CallPacket(ctx, nc, Call{Prog: c.prog, Vers: c.vers, Proc: c.proc}, nil)
		var accept *AcceptError
		if !errors.As(err, &accept) || accept.Outcome != c.want {
			t.Errorf("program %d version %d procedure %d: %v, want %v", c.prog, c.vers, c.proc, err, c.want)
		}
	}
	var denied *DeniedError
	if _, err := CallPacket(ctx, nc, Call{Prog: testProg, Vers: 2, Cred: Credential{Flavor: 6}}, nil); !errors.As(err, &denied) {
		t.Errorf("unsupported credential: %v", err)
	}
}

// Program.InOrder also learns the order of calls by UDP.
func TestServePacket_tellsOfArrivals(t *testing.T) {
	came := uint32(0)
	number := func(_ context.Context, call *Call, reply *xdr.Encoder) Outcome {
		reply.Uint32(call.Place.(uint32))
		return Success
	}
	s := NewServer(Limits{}, slog.New(slog.DiscardHandler), Program{Number: testProg, Low: 2, High: 2, Serve: number, Datagrams: true, InOrder: func(*Call) any {
		came++ // only the reading goroutine gets here
		return came
	}})
	pc, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan error, 1)
	go func() { served <- s.ServePacket(pc) }()
	defer func() {
		s.Close()
		if err := <-served; !errors.Is(err, ErrServerClosed) {
			t.Errorf("ServePacket = %v, want ErrServerClosed", err)
		}
	}()
	nc, ctx := dialUDP(t, pc.LocalAddr().(*net.UDPAddr)), kit.Within(t, kit.Patience)
	for last := uint32(0); last < 3; {
		results, err := CallPacket(ctx, nc, Call{Prog: testProg, Vers: 2}, nil)
		if err != nil {
			t.Fatal(err)
		}
		got := xdr.NewDecoder(results).Uint32()
		if got <= last { // it may be more than one higher after a retransmission
			t.Fatalf("call %d was followed by call %d", last, got)
		}
		last = got
	}
}

// TestServePacket_answersFromWhereItWasCalled uses sockets that listen on every address.
func TestServePacket_answersFromWhereItWasCalled(t *testing.T) {
	for _, listen := range []string{"0.0.0.0:0", "[::]:0"} {
		_, addr := startPackets(t, Limits{}, listen)
		for _, called := range []string{"127.0.0.1", "127.0.0.2"} {
			nc := dialUDP(t, &net.UDPAddr{IP: net.ParseIP(called), Port: addr.Port}) // connected, so it accepts replies from that address only
			got, err := CallPacket(kit.Within(t, kit.Patience), nc, Call{Prog: testProg + 2, Vers: 1}, nil)
			if err != nil {
				t.Fatalf("%s, called at %s: %v", listen, called, err)
			}
			d := xdr.NewDecoder(got)
			peer, local, datagram := d.String(99), d.String(99), d.Bool()
			if peer != netip.MustParseAddrPort(nc.LocalAddr().String()).Addr().String() || local != called || !datagram {
				t.Errorf("%s, called at %s: peer %s local %s datagram %v", listen, called, peer, local, datagram)
			}
		}
	}
}

func TestServePacket_isSilentOnWhatIsNoCall(t *testing.T) {
	ts, addr := startPackets(t, Limits{}, "127.0.0.1:0")
	nc := dialUDP(t, addr)
	var reply xdr.Encoder
	encodeAccepted(&reply, 7, Success, 0, 0)
	whole := callRecord(Call{XID: 1, Prog: testProg, Vers: 2, Proc: procNull})
	for _, b := range [][]byte{{}, {1}, reply.Bytes(), whole[:20], bytes.Repeat([]byte("x"), datagramMax+1)} {
		send(t, nc, b)
	}
	send(t, nc, callRecord(Call{XID: 99, Prog: testProg, Vers: 2, Proc: procNull}))
	kit.Must(t, nc.SetReadDeadline(time.Now().Add(kit.Patience)))
	buf := make([]byte, 100)
	n, err := nc.Read(buf)
	if err != nil {
		t.Fatal(err)
	}
	if xid, failure, bad := decodeReply(xdr.NewDecoder(buf[:n])); xid != 99 || failure != nil || bad != nil {
		t.Errorf("first reply: xid %d, %v, %v", xid, failure, bad)
	}
	ts.Close() // returns when all replies have been sent
	kit.Must(t, nc.SetReadDeadline(time.Now().Add(50*time.Millisecond)))
	if n, err := nc.Read(buf); err == nil {
		t.Errorf("another reply, of %d bytes", n)
	}
}

// TestServePacket_dropsCallsPastTheLimit also checks that the server recovers afterwards.
func TestServePacket_dropsCallsPastTheLimit(t *testing.T) {
	ts, addr := startPackets(t, Limits{Datagrams: 2}, "127.0.0.1:0")
	nc := dialUDP(t, addr)
	for xid := range uint32(10) {
		send(t, nc, callRecord(Call{XID: xid, Prog: testProg, Vers: 2, Proc: procBlock}))
	}
	<-ts.started
	<-ts.started
	if n := ts.running.Load(); n != 2 {
		t.Errorf("%d calls run at once, limit 2", n)
	}
	close(ts.release)
	if _, err := CallPacket(kit.Within(t, kit.Patience), dialUDP(t, addr), Call{Prog: testProg, Vers: 2, Proc: procNull}, nil); err != nil {
		t.Error(err)
	}
}

func TestServePacket_shutdownAnswersWhatIsInFlight(t *testing.T) {
	ts, addr := startPackets(t, Limits{}, "127.0.0.1:0")
	nc := dialUDP(t, addr)
	answered := make(chan error, 1)
	go func() {
		_, err := CallPacket(kit.Within(t, kit.Patience), nc, Call{Prog: testProg, Vers: 2, Proc: procBlock}, nil)
		answered <- err
	}()
	<-ts.started
	down := make(chan error, 1)
	go func() { down <- ts.Shutdown(kit.Within(t, kit.Patience)) }()
	close(ts.release)
	if err := <-answered; err != nil {
		t.Error(err)
	}
	if err := <-down; err != nil {
		t.Error(err)
	}
}

func TestCallPacket_asksAgain(t *testing.T) {
	tier.Slow(t)
	pc, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer pc.Close()
	go func() { // drops the first call, and replies to the second after a stray reply
		buf := make([]byte, 1000)
		for i := range 2 {
			n, from, err := pc.ReadFromUDPAddrPort(buf)
			if err != nil {
				return
			}
			if call, _, err := parseCall(buf[:n]); err == nil && i == 1 {
				for _, xid := range []uint32{call.XID + 1, call.XID} {
					var e xdr.Encoder
					encodeAccepted(&e, xid, Success, 0, 0)
					e.Uint32(xid - call.XID)
					_, _ = pc.WriteToUDPAddrPort(e.Bytes(), from)
				}
			}
		}
	}()
	got, err := CallPacket(kit.Within(t, kit.Patience), dialUDP(t, pc.LocalAddr().(*net.UDPAddr)), Call{Prog: testProg, Vers: 2}, nil)
	if err != nil || !bytes.Equal(got, make([]byte, 4)) {
		t.Errorf("%x, %v", got, err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 50*time.Millisecond)
	defer cancel()
	if _, err := CallPacket(ctx, dialUDP(t, pc.LocalAddr().(*net.UDPAddr)), Call{Prog: testProg, Vers: 2}, nil); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("without a reply: %v", err)
	}
}

func TestHeard(t *testing.T) {
	ts := startServer(t, Limits{})
	peer := netip.MustParseAddr("127.0.0.1")
	if got := ts.Heard(peer, "desk"); !got.IsZero() {
		t.Errorf("heard at %v, before it connected", got)
	}
	before := time.Now()
	c := ts.client(t)
	if _, err := c.Call(kit.Within(t, kit.Patience), Call{Prog: testProg, Vers: 2}, nil); err != nil {
		t.Fatal(err)
	}
	if got := ts.Heard(peer, "desk"); got.Before(before) {
		t.Errorf("heard at %v, but called after %v", got, before)
	}
	if got := ts.Heard(netip.MustParseAddr("127.0.0.2"), "desk"); !got.IsZero() {
		t.Errorf("another machine was heard at %v", got)
	}
	named := Call{Prog: testProg, Vers: 2, Cred: Credential{Flavor: AuthSys, Machine: "desk"}}
	if _, err := c.Call(kit.Within(t, kit.Patience), named, nil); err != nil {
		t.Fatal(err)
	}
	if desk, other := ts.Heard(peer, "desk"), ts.Heard(peer, "laptop"); desk.Before(before) || !other.IsZero() {
		t.Errorf("desk was heard at %v, another machine with the same address at %v", desk, other)
	}
}
