package rpc

import (
	"io"
	"testing"
	"time"

	"bfsd/internal/test/kit"
)

func TestServer_halfRecordIsGivenUp(t *testing.T) {
	simulatedAndReal(t, Limits{Read: 50 * time.Millisecond, Linger: time.Millisecond}, func(t *testing.T, ts *testServer) {
		for _, stream := range [][]byte{{0x80}, {0x80, 0, 1, 0}, mark(true, make([]byte, 256))[:100]} {
			nc := ts.dial(t)
			send(t, nc, stream)
			if b, err := io.ReadAll(nc); len(b) != 0 || err != nil {
				t.Errorf("the server sent % x, %v; want a closed connection", b, err)
			}
		}
	})
}

func TestServer_idleConnectionIsClosedOnlyWithoutCalls(t *testing.T) {
	simulateServer(t, Limits{Idle: 20 * time.Millisecond, Linger: time.Millisecond}, func(t *testing.T, ts *testServer) {
		idle, busy := ts.dial(t), ts.client(t)
		slow := startCall(testContext(t), busy, procBlock)
		<-ts.started
		for range 3 { // three idle times in a row, all during the call
			if _, err := io.ReadAll(idle); err != nil {
				t.Fatalf("idle connection: %v", err)
			}
			idle = ts.dial(t)
		}
		if err := echo(testContext(t), busy, []byte("still served")); err != nil {
			t.Errorf("the server does not read a connection with a call in flight: %v", err)
		}
		ts.release <- struct{}{}
		if err := <-slow; err != nil {
			t.Errorf("a connection with a call in flight was closed: %v", err)
		}
	})
}

// The time that a record waits for memory does not count against Limits.Read.
func TestServer_timeSpentWaitingForRoomDoesNotCount(t *testing.T) {
	const limit = 100 * time.Millisecond
	simulateServer(t, Limits{Bytes: 64 << 10, Read: limit}, func(t *testing.T, ts *testServer) {
		c := ts.client(t)
		ctx := testContext(t)
		slow, large := make(chan error, 1), make(chan error, 1)
		begun := time.Now()
		go func() {
			_, err := c.Call(ctx, Call{Prog: testProg, Vers: 3, Proc: procBlock}, nil)
			slow <- err
		}()
		<-ts.started
		go func() { large <- echo(ctx, c, pattern(200_000)) }()
		for time.Since(begun) < 3*limit {
			ts.letTimePass(t)
		}
		ts.release <- struct{}{}
		if err := <-slow; err != nil {
			t.Error(err)
		}
		if err := <-large; err != nil {
			t.Errorf("the call that had to wait: %v", err)
		}
	})
}

// letTimePass gives the server time for a wrong action, measured in calls served meanwhile.
func (ts *testServer) letTimePass(t *testing.T) {
	t.Helper()
	c := ts.client(t)
	for range 200 {
		kit.Must(t, echo(testContext(t), c, []byte("tick")))
	}
}

func TestServer_boundsCallsInFlight(t *testing.T) {
	ts := startServer(t, Limits{Calls: 3})
	nc := kit.DialRaw(t, ts.addr)
	var stream []byte
	for i := range 10 {
		stream = append(stream, mark(true, callRecord(Call{XID: uint32(i), Prog: testProg, Vers: 3, Proc: procBlock}))...)
	}
	send(t, nc, stream)
	for range 3 {
		<-ts.started
	}
	ts.letTimePass(t)
	if n := ts.running.Load(); n != 3 {
		t.Errorf("%d calls run at once, limit 3", n)
	}
	for range 10 {
		ts.release <- struct{}{}
	}
	replies := make([]byte, 10*len(mark(true, words(0, 1, 0, 0, 0, 0))))
	if _, err := io.ReadFull(nc, replies); err != nil {
		t.Errorf("not all calls were answered: %v", err)
	}
}

// A peer that requests much and reads nothing stays within Limits.Bytes and is finally disconnected.
func TestServer_slowReaderIsBoundedAndClosed(t *testing.T) {
	const reply, share = 256 << 10, 1 << 20
	simulateServer(t, Limits{Bytes: share, Write: 300 * time.Millisecond}, func(t *testing.T, ts *testServer) {
		bystander := ts.client(t)
		nc := ts.dial(t)
		var stream []byte
		for i := range 200 {
			stream = append(stream, mark(true, callRecord(Call{XID: uint32(i), Prog: testProg, Vers: 3, Proc: procBulk}, reply))...)
		}
		send(t, nc, stream)
		waitFor(t, "both connections to be accepted", func() bool { return ts.Conns() == 2 })
		most := 0
		waitFor(t, "the slow reader's connection to be closed", func() bool {
			ts.mu.Lock()
			defer ts.mu.Unlock()
			for conn := range ts.conns {
				conn.mu.Lock()
				most = max(most, conn.bytes)
				conn.mu.Unlock()
			}
			return len(ts.conns) == 1
		})
		if most < reply || most > share {
			t.Errorf("memory of the slow reader peaked at %d bytes, want %d to %d", most, reply, share)
		}
		if err := echo(testContext(t), bystander, []byte("alive")); err != nil {
			t.Error(err)
		}
	})
}

func TestServer_boundsConnections(t *testing.T) {
	ts := startServer(t, Limits{Conns: 2, Evict: time.Hour})
	a, b := ts.client(t), ts.client(t)
	ctx := testContext(t)
	for _, c := range []*Client{a, b} {
		kit.Must(t, echo(ctx, c, nil))
	}
	if got, err := io.ReadAll(kit.DialRaw(t, ts.addr)); err != nil || len(got) != 0 {
		t.Errorf("the third connection got % x, %v; want it closed", got, err)
	}
	for _, c := range []*Client{a, b} {
		if err := echo(ctx, c, nil); err != nil {
			t.Error(err)
		}
	}
}

func TestServer_evictsTheLongestIdleConnection(t *testing.T) {
	ts := startServer(t, Limits{Conns: 2, Evict: time.Nanosecond})
	ctx := testContext(t)
	busy := ts.client(t)
	go busy.Call(ctx, Call{Prog: testProg, Vers: 3, Proc: procBlock}, nil) //nolint:errcheck // ends with the server
	<-ts.started
	idle := ts.client(t)
	kit.Must(t, echo(ctx, idle, nil))
	waitFor(t, "the server to know that the reply has left", func() bool {
		ts.mu.Lock()
		defer ts.mu.Unlock()
		for c := range ts.conns {
			if _, idle := c.idleSince(); idle {
				return true
			}
		}
		return false
	})
	fresh := ts.client(t)
	if err := echo(ctx, fresh, nil); err != nil {
		t.Errorf("the new connection was refused: %v", err)
	}
	if err := echo(ctx, idle, nil); err == nil {
		t.Error("the idle connection is still open")
	}
	if err := echo(ctx, busy, nil); err != nil {
		t.Errorf("the busy connection was closed: %v", err)
	}
}
