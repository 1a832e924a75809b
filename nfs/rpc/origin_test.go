package rpc

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"sync"
	"testing"

	"bfsd/internal/test/tier"
	"bfsd/nfs/xdr"
)

// A client sends its second call after reading the reply to the first. So the server must know by then that the client has
// received that reply (Origin.Past). Otherwise the state would take a restarted program's calls for retransmissions.
func TestTheSecondCallKnowsOfTheFirstReply(t *testing.T) {
	tier.Slow(t)
	s := NewServer(Limits{}, slog.New(slog.DiscardHandler), Program{Number: testProg, Low: 2, High: 3, Serve: func(_ context.Context, c *Call, _ *xdr.Encoder) Outcome {
		if c.XID == 2 && !c.Origin.Past {
			t.Error("the second call came before the server knew that the first reply was received")
		}
		return Success
	}})
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan error, 1)
	go func() { served <- s.Serve(l) }()
	t.Cleanup(func() {
		if err := errors.Join(s.Close(), <-served); err != nil && !errors.Is(err, ErrServerClosed) {
			t.Error(err)
		}
	})

	var clients sync.WaitGroup
	for range 8 {
		clients.Go(func() {
			reply := make([]byte, 28)
			for range 500 {
				nc, err := net.Dial("tcp", l.Addr().String())
				if err != nil {
					t.Error(err)
					return
				}
				for xid := range uint32(2) {
					_, err := nc.Write(mark(true, callRecord(Call{XID: xid + 1, Prog: testProg, Vers: 2})))
					if err == nil {
						_, err = io.ReadFull(nc, reply)
					}
					if err != nil {
						t.Error(err)
					}
				}
				_ = nc.(*net.TCPConn).SetLinger(0) // leaves no port in TIME_WAIT
				nc.Close()
			}
		})
	}
	clients.Wait()
}
