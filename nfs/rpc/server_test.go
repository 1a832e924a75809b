package rpc

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/simnet"
	"bfsd/internal/test/tier"
	"bfsd/nfs/xdr"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// The procedures of the test program.
const (
	testProg  = 400000
	procNull  = 0
	procEcho  = 1 // returns its opaque argument
	procBlock = 2 // returns when the test allows it
	procBulk  = 3 // takes n, returns n bytes
	procPanic = 4
	procDrop  = 5
)

// testServer is a server of the test program on a loopback port, or on a simulated network.
type testServer struct {
	*Server
	addr    string
	network *simnet.Network // nil: real sockets
	started chan struct{}   // one element for each procBlock that has begun
	release chan struct{}   // each element lets one procBlock return
	running atomic.Int32    // procBlock calls in the handler

	observer atomic.Pointer[func()] // is called in each handler, while its call holds its memory
}

func startServer(t *testing.T, limits Limits) *testServer {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	kit.Must(t, err)
	return serveAt(t, l, limits)
}

// simulateServer runs a test in simulated time, where a busy machine lets no short limit pass.
func simulateServer(t *testing.T, limits Limits, test func(*testing.T, *testServer)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		network := simnet.New()
		ts := serveAt(t, network.Listen("192.0.2.1:2049"), limits)
		ts.network = network
		test(t, ts)
	})
}

// simulatedAndReal runs a test whose limits a busy machine could miss. Only make test-long also runs it on real sockets.
func simulatedAndReal(t *testing.T, limits Limits, test func(*testing.T, *testServer)) {
	t.Helper()
	t.Run("simulated", func(t *testing.T) { simulateServer(t, limits, test) })
	t.Run("real", func(t *testing.T) {
		tier.Timed(t)
		test(t, startServer(t, limits))
	})
}

func serveAt(t *testing.T, l net.Listener, limits Limits) *testServer {
	t.Helper()
	ts := &testServer{started: make(chan struct{}, 1000), release: make(chan struct{})}
	ts.Server = NewServer(limits, slog.New(slog.DiscardHandler), Program{
		Number: testProg, Low: 2, High: 3, Serve: ts.serve,
		ReplyBound: func(call *Call) int {
			if call.Proc == procBulk && len(call.Args) >= 4 {
				return int(binary.BigEndian.Uint32(call.Args))
			}
			return 0
		},
	})
	ts.addr = l.Addr().String()
	served := make(chan error, 1)
	go func() { served <- ts.Serve(l) }()
	t.Cleanup(func() {
		ts.Close()
		if err := <-served; !errors.Is(err, ErrServerClosed) {
			t.Errorf("Serve = %v, want ErrServerClosed", err)
		}
	})
	return ts
}

func (ts *testServer) serve(ctx context.Context, call *Call, reply *xdr.Encoder) Outcome {
	if observe := ts.observer.Load(); observe != nil {
		(*observe)()
	}
	d := xdr.NewDecoder(call.Args)
	switch call.Proc {
	case procNull:
	case procEcho:
		b := d.Opaque(1 << 20)
		if d.Finish() != nil {
			return GarbageArgs
		}
		reply.Opaque(b)
	case procBlock:
		ts.running.Add(1)
		defer ts.running.Add(-1)
		ts.started <- struct{}{}
		select {
		case <-ts.release:
		case <-ctx.Done():
			return Drop
		}
	case procBulk:
		reply.OpaqueRef(make([]byte, d.Uint32()))
	case procPanic:
		panic("on purpose")
	case procDrop:
		return Drop
	default:
		return ProcUnavail
	}
	return Success
}

// dial opens a connection with a deadline.
func (ts *testServer) dial(t *testing.T) net.Conn {
	t.Helper()
	if ts.network == nil {
		return kit.DialRaw(t, ts.addr)
	}
	nc, err := ts.network.Dial(t.Context(), ts.addr)
	kit.Must(t, err)
	t.Cleanup(func() { nc.Close() })
	kit.Must(t, nc.SetDeadline(time.Now().Add(20*time.Second)))
	return nc
}

func (ts *testServer) client(t *testing.T) *Client {
	t.Helper()
	nc := ts.dial(t)
	kit.Must(t, nc.SetDeadline(time.Time{})) // calls have contexts
	c := NewClient(nc)
	t.Cleanup(func() { c.Close() })
	return c
}

func send(t testing.TB, nc net.Conn, b []byte) {
	t.Helper()
	_, err := nc.Write(b)
	kit.Must(t, err)
}

// startCall makes a call in the background.
func startCall(ctx context.Context, c *Client, proc uint32) <-chan error {
	ended := make(chan error, 1)
	go func() {
		_, err := c.Call(ctx, Call{Prog: testProg, Vers: 3, Proc: proc}, nil)
		ended <- err
	}()
	return ended
}

func testContext(t *testing.T) context.Context {
	return kit.Within(t, kit.PatienceOr(20*time.Second))
}

func echo(ctx context.Context, c *Client, b []byte) error {
	got, err := c.Call(ctx, Call{Prog: testProg, Vers: 3, Proc: procEcho}, func(e *xdr.Encoder) { e.OpaqueRef(b) })
	if err != nil {
		return err
	}
	if d := xdr.NewDecoder(got); !bytes.Equal(d.Opaque(len(b)), b) || d.Finish() != nil {
		return errors.New("echo differs")
	}
	return nil
}

func TestServer_answers(t *testing.T) {
	ts := startServer(t, Limits{})
	c := ts.client(t)
	ctx := testContext(t)
	for _, tc := range []struct {
		name string
		call Call
		want error
	}{
		{"NULL", Call{Prog: testProg, Vers: 3}, nil},
		{"the lowest version", Call{Prog: testProg, Vers: 2}, nil},
		{"AUTH_SYS", Call{Prog: testProg, Vers: 3, Cred: Credential{Flavor: AuthSys, UID: 1}}, nil},
		{"another program", Call{Prog: testProg + 1, Vers: 3}, &AcceptError{Outcome: ProgUnavail}},
		{"a version too low", Call{Prog: testProg, Vers: 1}, &AcceptError{ProgMismatch, 2, 3}},
		{"a version too high", Call{Prog: testProg, Vers: 4}, &AcceptError{ProgMismatch, 2, 3}},
		{"an unknown procedure", Call{Prog: testProg, Vers: 3, Proc: 99}, &AcceptError{Outcome: ProcUnavail}},
		{"arguments that do not decode", Call{Prog: testProg, Vers: 3, Proc: procEcho}, &AcceptError{Outcome: GarbageArgs}},
		{"a handler that panics", Call{Prog: testProg, Vers: 3, Proc: procPanic}, &AcceptError{Outcome: SystemErr}},
		{"a flavor that is not served", Call{Prog: testProg, Vers: 3, Cred: Credential{Flavor: 6}}, &DeniedError{Auth: AuthRejectedCred}},
		{"NULL after all that", Call{Prog: testProg, Vers: 3}, nil},
	} {
		t.Run(tc.name, func(t *testing.T) {
			_, err := c.Call(ctx, tc.call, nil)
			var accept *AcceptError
			var denied *DeniedError
			switch {
			case tc.want == nil && err == nil:
			case errors.As(err, &accept) && *accept == deref[AcceptError](tc.want):
			case errors.As(err, &denied) && *denied == deref[DeniedError](tc.want):
			default:
				t.Errorf("error %v, want %v", err, tc.want)
			}
		})
	}
}

// deref returns the value that err points to, or the zero value if it has another type.
func deref[T any](err error) (zero T) {
	if p, ok := any(err).(*T); ok {
		return *p
	}
	return zero
}

func TestServer_rpcVersionMismatchNamesTheVersions(t *testing.T) {
	ts := startServer(t, Limits{})
	nc := kit.DialRaw(t, ts.addr)
	send(t, nc, mark(true, words(77, 0, 3, 0, 0, 0)))
	want := mark(true, words(77, 1, 1, 0, 2, 2))
	got := make([]byte, len(want))
	if _, err := io.ReadFull(nc, got); err != nil || !bytes.Equal(got, want) {
		t.Errorf("reply % x, %v; want % x", got, err, want)
	}
}

func TestServer_echoesEverySize(t *testing.T) {
	ts := startServer(t, Limits{})
	c := ts.client(t)
	for _, n := range []int{0, 1, 3, 4, 1000, 16 << 10, 64<<10 + 1, 1 << 20} {
		if err := echo(testContext(t), c, pattern(n)); err != nil {
			t.Errorf("%d bytes: %v", n, err)
		}
	}
	if n := c.Calls(); n != 8 {
		t.Errorf("Calls = %d, want 8", n)
	}
}

func TestServer_reassemblesFragments(t *testing.T) {
	ts := startServer(t, Limits{})
	nc := kit.DialRaw(t, ts.addr)
	record := callRecord(Call{XID: 3, Prog: testProg, Vers: 3, Proc: procEcho}, 4, 0x61626364)
	var stream []byte
	for i, b := range record {
		stream = append(stream, mark(i == len(record)-1, []byte{b})...)
	}
	send(t, nc, stream)
	want := mark(true, words(3, 1, 0, 0, 0, 0, 4, 0x61626364))
	got := make([]byte, len(want))
	if _, err := io.ReadFull(nc, got); err != nil || !bytes.Equal(got, want) {
		t.Errorf("reply % x, %v; want % x", got, err, want)
	}
}

func TestServer_slowCallDoesNotBlockOthers(t *testing.T) {
	ts := startServer(t, Limits{})
	c := ts.client(t)
	ctx := testContext(t)
	slow := startCall(ctx, c, procBlock)
	<-ts.started
	for range 100 {
		kit.Must(t, echo(ctx, c, []byte("fast")))
	}
	select {
	case err := <-slow:
		t.Fatalf("the slow call ended early: %v", err)
	default:
	}
	ts.release <- struct{}{}
	if err := <-slow; err != nil {
		t.Error(err)
	}
}

func TestServer_manyCallsFromManyConnections(t *testing.T) {
	tier.Slow(t)
	ts := startServer(t, Limits{Calls: 8, Bytes: 256 << 10})
	ctx := testContext(t)
	var wg sync.WaitGroup
	for range 4 {
		c := ts.client(t)
		for i := range 16 {
			wg.Go(func() {
				for j := range 50 {
					if err := echo(ctx, c, pattern((i*j*97)%70000)); err != nil {
						t.Error(err)
						return
					}
				}
			})
		}
	}
	wg.Wait()
}

func TestServer_malformedStreamEndsItsConnectionOnly(t *testing.T) {
	ts := startServer(t, Limits{Read: time.Second})
	bystander := ts.client(t)
	ctx := testContext(t)
	for _, tc := range []struct {
		name   string
		stream []byte
	}{
		{"a record of 2 GiB", []byte{0xff, 0xff, 0xff, 0xff, 1, 2, 3}},
		{"an empty record", mark(true, nil)},
		{"a reply", mark(true, words(1, 1, 0, 0, 0, 0))},
		{"a header cut short", mark(true, words(1, 0, 2, testProg))},
		{"an HTTP request", []byte("GET / HTTP/1.1\r\nHost: x\r\n\r\n")},
		{"a TLS hello", []byte{0x16, 3, 1, 2, 0, 1, 0, 1, 0xfc, 3, 3}},
		{"empty fragments without end", make([]byte, 4*(fragmentsMax+1))},
	} {
		t.Run(tc.name, func(t *testing.T) {
			nc := kit.DialRaw(t, ts.addr)
			send(t, nc, tc.stream)
			if b, err := io.ReadAll(nc); len(b) != 0 || err != nil {
				t.Errorf("the server sent % x, %v; want a closed connection", b, err)
			}
			if err := echo(ctx, bystander, []byte("alive")); err != nil {
				t.Errorf("another connection is affected: %v", err)
			}
		})
	}
}

// waitFor polls, because nothing announces the other goroutine's state.
func waitFor(t *testing.T, what string, cond func() bool) {
	t.Helper()
	for deadline := time.Now().Add(kit.PatienceOr(20 * time.Second)); !cond(); {
		if time.Now().After(deadline) {
			t.Fatalf("waited too long for %s", what)
		}
		time.Sleep(time.Millisecond)
	}
}

// A client that gets no reply retransmits its call on the same connection. The retransmission is served only if the call is no
// longer in flight. A different call with the same transaction id is always served.
func TestServer_callInFlightIsNotServedTwice(t *testing.T) {
	ts := startServer(t, Limits{Bytes: 64 << 10})
	nc := kit.DialRaw(t, ts.addr)
	block := mark(true, callRecord(Call{XID: 7, Prog: testProg, Vers: 3, Proc: procBlock}))
	null := mark(true, callRecord(Call{XID: 7, Prog: testProg, Vers: 3, Proc: procNull}))
	reply := mark(true, words(7, 1, 0, 0, 0, 0))
	expect := func(n int) {
		t.Helper()
		got := make([]byte, n*len(reply))
		if _, err := io.ReadFull(nc, got); err != nil || !bytes.Equal(got, bytes.Repeat(reply, n)) {
			t.Fatalf("% x, %v", got, err)
		}
	}
	send(t, nc, block)
	<-ts.started
	send(t, nc, bytes.Repeat(block, 200)) // more than the limit on calls in flight
	send(t, nc, null)
	expect(1) // the reply to null; the retransmissions were read before it
	if n := ts.running.Load(); n != 1 {
		t.Errorf("the call runs %d times at once", n)
	}
	ts.release <- struct{}{}
	expect(1)
	send(t, nc, block)
	<-ts.started
	ts.release <- struct{}{}
	expect(1)
}
