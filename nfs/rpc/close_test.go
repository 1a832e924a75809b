package rpc

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"bfsd/internal/test/kit"
)

func TestServer_halfClosedConnectionGetsItsReplies(t *testing.T) {
	ts := startServer(t, Limits{})
	nc := kit.DialRaw(t, ts.addr)
	send(t, nc, mark(true, callRecord(Call{XID: 3, Prog: testProg, Vers: 3, Proc: procBlock})))
	<-ts.started
	kit.Must(t, nc.CloseWrite())
	ts.letTimePass(t) // the server must see the end of the stream before the reply
	ts.release <- struct{}{}
	want := mark(true, words(3, 1, 0, 0, 0, 0))
	if got, err := io.ReadAll(nc); err != nil || !bytes.Equal(got, want) {
		t.Errorf("reply % x, %v; want % x", got, err, want)
	}
}

func TestServer_droppedCallClosesTheConnectionAfterTheOthers(t *testing.T) {
	ts := startServer(t, Limits{Linger: time.Hour})
	c := ts.client(t)
	ctx := testContext(t)
	slow := startCall(ctx, c, procBlock)
	<-ts.started
	dropped := startCall(ctx, c, procDrop)
	ts.waitStopping(t)
	ts.release <- struct{}{}
	if err := <-slow; err != nil {
		t.Errorf("the other call in flight was lost: %v", err)
	}
	if err := <-dropped; !errors.Is(err, io.EOF) {
		t.Errorf("the dropped call ended with %v, want a closed connection", err)
	}
}

// Other calls in flight do not keep the connection of a dropped call open for ever.
func TestServer_droppedCallClosesTheConnectionSoon(t *testing.T) {
	ts := startServer(t, Limits{Linger: 10 * time.Millisecond})
	nc := kit.DialRaw(t, ts.addr)
	stream := mark(true, callRecord(Call{XID: 1, Prog: testProg, Vers: 3, Proc: procBlock}))
	stream = append(stream, mark(true, callRecord(Call{XID: 2, Prog: testProg, Vers: 3, Proc: procDrop}))...)
	send(t, nc, stream)
	if got, err := io.ReadAll(nc); len(got) != 0 {
		t.Errorf("% x, %v; want a closed connection", got, err)
	}
}

// waitStopping waits until the server stops reading from a connection.
func (ts *testServer) waitStopping(t *testing.T) {
	t.Helper()
	waitFor(t, "the server to stop reading", func() bool {
		ts.mu.Lock()
		defer ts.mu.Unlock()
		for c := range ts.conns {
			if c.isStopping() {
				return true
			}
		}
		return false
	})
}

// Closing a socket with unread input resets the connection, and the peer may lose its last replies.
func TestServer_closesWithoutReset(t *testing.T) {
	ts := startServer(t, Limits{Linger: time.Hour})
	nc := kit.DialRaw(t, ts.addr)
	send(t, nc, mark(true, callRecord(Call{XID: 1, Prog: testProg, Vers: 3, Proc: procBlock})))
	<-ts.started
	send(t, nc, mark(true, callRecord(Call{XID: 2, Prog: testProg, Vers: 3, Proc: procDrop})))
	ts.waitStopping(t)
	send(t, nc, make([]byte, 64<<10)) // remains unread
	ts.release <- struct{}{}
	want := mark(true, words(1, 1, 0, 0, 0, 0))
	if got, err := io.ReadAll(nc); err != nil || !bytes.Equal(got, want) {
		t.Errorf("% x, %v; want % x and the end", got, err, want)
	}
}

func TestServer_shutdownAnswersCallsInFlight(t *testing.T) {
	ts := startServer(t, Limits{})
	c := ts.client(t)
	ctx := testContext(t)
	slow := startCall(ctx, c, procBlock)
	<-ts.started
	done := make(chan error, 1)
	go func() { done <- ts.Shutdown(ctx) }()
	waitFor(t, "the listener to close", ts.isClosing)
	ts.release <- struct{}{}
	if err := <-slow; err != nil {
		t.Errorf("call in flight: %v", err)
	}
	if err := <-done; err != nil {
		t.Errorf("Shutdown: %v", err)
	}
	if nc, err := net.Dial("tcp", ts.addr); err == nil {
		nc.Close()
		t.Error("a connection was accepted after Shutdown")
	}
}

func TestServer_shutdownGivesUpWithItsContext(t *testing.T) {
	ts := startServer(t, Limits{})
	c := ts.client(t)
	slow := startCall(testContext(t), c, procBlock)
	<-ts.started
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	if err := ts.Shutdown(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("Shutdown = %v, want the context's error", err)
	}
	if err := <-slow; err == nil {
		t.Error("the call in flight was answered")
	}
	if err := ts.Serve(nopListener{}); !errors.Is(err, ErrServerClosed) {
		t.Errorf("Serve after Shutdown = %v", err)
	}
}

type nopListener struct{ net.Listener }

func (nopListener) Close() error { return nil }
