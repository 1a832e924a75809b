package rpc

import (
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
	"bfsd/nfs/xdr"
)

// Linux keeps a connection whose calls are denied, and gives programs EACCES.
func TestAShortageInTheGuardDeniesNoCall(t *testing.T) {
	tier.Slow(t)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	kit.Must(t, err)
	pc, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	kit.Must(t, err)
	ts := &testServer{addr: l.Addr().String()}
	ts.Server = NewServer(Limits{}, slog.New(slog.DiscardHandler), Program{Number: testProg, Low: 3, High: 3, Serve: ts.serve, Datagrams: true})
	var asked atomic.Int32
	ts.SetGuard(func(_, _ netip.AddrPort, _ net.Conn) (Confine, error) {
		n := asked.Add(1)
		if n == 1 || n == 3 { // the first connection, and the first datagram
			return nil, os.NewSyscallError("open", syscall.EMFILE)
		}
		return nil, nil
	})
	var serving sync.WaitGroup
	serving.Go(func() { _ = ts.Serve(l) })
	serving.Go(func() { _ = ts.ServePacket(pc) })
	defer serving.Wait()
	defer ts.Close()

	ctx := testContext(t)
	err = echo(ctx, ts.client(t), nil)
	_, denied := errors.AsType[*DeniedError](err)
	if err == nil || denied || ctx.Err() != nil {
		t.Errorf("the call ends with %v, want a closed connection", err)
	}
	kit.Must(t, echo(ctx, ts.client(t), nil))

	nc := dialUDP(t, pc.LocalAddr().(*net.UDPAddr))
	_, err = CallPacket(ctx, nc, Call{Prog: testProg, Vers: 3, Proc: procEcho}, func(e *xdr.Encoder) { e.Opaque(nil) })
	if err != nil || asked.Load() < 4 {
		t.Errorf("the call by UDP ends with %v after %d decisions, want an answer to its retransmission", err, asked.Load())
	}
}
