package rpc

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/tier"
	"bfsd/nfs/xdr"
)

const (
	bulkReply = 256 << 10
	// bulkTotal is enough for the replies of four such calls, or for the largest record.
	bulkTotal = 4 * bulkReply
)

// bulkLimits limits the common memory to bulkTotal.
func bulkLimits(stall time.Duration) Limits {
	return Limits{Total: bulkTotal, Record: 128 << 10, Stall: stall, Linger: time.Millisecond}
}

// askBulk sends n calls with bulk replies.
func askBulk(t *testing.T, nc net.Conn, n int) {
	t.Helper()
	var stream []byte
	for i := range n {
		stream = append(stream, mark(true, callRecord(Call{XID: uint32(i), Prog: testProg, Vers: 3, Proc: procBulk}, bulkReply))...)
	}
	send(t, nc, stream)
}

// asksOnly requests more than it reads and more than fits into the socket buffers.
func (ts *testServer) asksOnly(t *testing.T) net.Conn {
	t.Helper()
	nc := ts.dial(t)
	if socket, ok := nc.(*net.TCPConn); ok {
		kit.Must(t, socket.SetReadBuffer(4<<10))
	}
	askBulk(t, nc, 200)
	return nc
}

// hog uses up the common memory with as many connections as necessary.
func (ts *testServer) hog(t *testing.T) (conns []net.Conn) {
	t.Helper()
	for range bulkTotal / bulkReply {
		conns = append(conns, ts.asksOnly(t))
	}
	waitFor(t, "peers that do not read to hold all common memory", func() bool {
		ts.mu.Lock()
		defer ts.mu.Unlock()
		held := 0
		for c := range ts.conns {
			held += c.stalled(100 * time.Millisecond)
		}
		return held > bulkTotal-bulkReply
	})
	return conns
}

// bulk makes one call with a bulk reply.
func bulk(ctx context.Context, c *Client) error {
	got, err := c.Call(ctx, Call{Prog: testProg, Vers: 3, Proc: procBulk}, func(e *xdr.Encoder) { e.Uint32(bulkReply) })
	if err == nil && len(got) < bulkReply {
		err = fmt.Errorf("%d bytes, want %d", len(got), bulkReply)
	}
	return err
}

func TestServer_smallCallsDoNotWaitForBulkMemory(t *testing.T) {
	simulateServer(t, bulkLimits(time.Hour), func(t *testing.T, ts *testServer) {
		hog := ts.hog(t)
		c := ts.client(t)
		ctx := testContext(t)
		large := make(chan error, 1)
		waited := ts.Count(EventMemory)
		go func() { large <- bulk(ctx, c) }()
		waitFor(t, "the bystander's bulk call to wait", func() bool { return ts.Count(EventMemory) > waited })
		other := ts.client(t)
		for range 100 {
			kit.Must(t, echo(ctx, other, pattern(8<<10)))
		}
		select {
		case err := <-large:
			t.Errorf("the bulk call did not wait: %v", err)
		default:
		}
		if st := ts.Stats(); st.Bulk > bulkTotal {
			t.Errorf("%d bytes of bulk data held, limit %d", st.Bulk, bulkTotal)
		}
		for _, nc := range hog {
			nc.Close()
		}
		if err := <-large; err != nil {
			t.Error(err)
		}
		if n := ts.Count(EventStalled); n != 0 {
			t.Errorf("%d connections were closed although they had not stalled", n)
		}
	})
}

// A few peers that do not read leave room for others, who need not wait until those are disconnected.
func TestServer_peersThatDoNotReadLeaveRoom(t *testing.T) {
	const hogs = 12
	limits := bulkLimits(time.Hour)
	limits.Total = 32 * bulkReply
	ts := startServer(t, limits)
	for i := range hogs {
		ts.asksOnly(t)
		waitFor(t, "a peer that does not read to reach its limit", func() bool {
			ts.mu.Lock()
			defer ts.mu.Unlock()
			waiting := 0
			for c := range ts.conns {
				c.mu.Lock()
				if c.waiting && c.bytes > c.small {
					waiting++
				}
				c.mu.Unlock()
			}
			return waiting == i+1
		})
	}
	c := ts.client(t)
	for range 20 {
		kit.Must(t, bulk(testContext(t), c))
	}
	if n := ts.Count(EventMemory); n != 0 {
		t.Errorf("calls had to wait %d times for common memory", n)
	}
	if held := ts.Stats().Bulk; held < hogs*bulkReply || held > limits.Total {
		t.Errorf("%d peers that do not read hold %d bytes", hogs, held)
	}
}

// Peers that request much and read nothing are disconnected when others need the memory.
func TestServer_peersThatDoNotReadGiveWay(t *testing.T) {
	tier.Slow(t)
	simulatedAndReal(t, bulkLimits(200*time.Millisecond), func(t *testing.T, ts *testServer) {
		ts.hog(t)
		c := ts.client(t)
		for range 3 {
			kit.Must(t, bulk(testContext(t), c))
		}
		if ts.Count(EventStalled) == 0 {
			t.Error("there was room without closing a connection: the test proves nothing")
		}
	})
}

// Peers that stop in the middle of a record are disconnected when others need the memory.
func TestServer_peersThatDoNotSendGiveWay(t *testing.T) {
	simulateServer(t, bulkLimits(20*time.Millisecond), func(t *testing.T, ts *testServer) {
		half := append(binary.BigEndian.AppendUint32(nil, 1<<31|120<<10), make([]byte, 60<<10)...)
		for range bulkTotal/recordCost(120<<10) + 2 { // two more than there is room for
			if _, err := ts.dial(t).Write(half); err != nil {
				t.Fatal(err)
			}
		}
		waitFor(t, "all bulk memory to be taken", func() bool { return ts.Stats().Bulk+recordCost(120<<10) > bulkTotal })
		kit.Must(t, bulk(testContext(t), ts.client(t)))
		if ts.Count(EventStalled) == 0 {
			t.Error("there was room without closing a connection: the test proves nothing")
		}
	})
}

// Peers that read slowly are served completely, and so are calls that wait for the memory.
func TestServer_slowPeersDoNotGiveWay(t *testing.T) {
	simulatedAndReal(t, bulkLimits(500*time.Millisecond), func(t *testing.T, ts *testServer) {
		const calls = 12
		ctx := testContext(t)
		var wg sync.WaitGroup
		for range 3 {
			nc := ts.dial(t)
			askBulk(t, nc, calls)
			wg.Go(func() {
				want := calls * (len(mark(true, words(0, 1, 0, 0, 0, 0))) + 4 + bulkReply)
				got := 0
				buf := make([]byte, 64<<10)
				for got < want {
					n, err := nc.Read(buf)
					if got += n; err != nil {
						t.Errorf("disconnected after %d of %d bytes: %v", got, want, err)
						return
					}
				}
			})
		}
		c := ts.client(t)
		for range 10 {
			wg.Go(func() {
				if err := bulk(ctx, c); err != nil {
					t.Error(err)
				}
			})
		}
		wg.Wait()
		if n := ts.Count(EventStalled); n != 0 {
			t.Errorf("%d connections were closed", n)
		}
	})
}

// Many connections that need bulk memory at once stay within the total, and all are served.
func TestServer_bulkIsBoundedOverAllConnections(t *testing.T) {
	ts := startServer(t, bulkLimits(time.Hour))
	ctx := testContext(t)
	var mu sync.Mutex
	most := 0
	ts.observer.Store(new(func() {
		mu.Lock()
		defer mu.Unlock()
		most = max(most, ts.Stats().Bulk)
	}))
	var wg sync.WaitGroup
	for range 20 {
		c := ts.client(t)
		for i := range 6 {
			wg.Go(func() {
				var err error
				if i%2 == 0 {
					err = bulk(ctx, c)
				} else {
					err = echo(ctx, c, pattern(100<<10))
				}
				if err != nil {
					t.Error(err)
				}
			})
		}
	}
	wg.Wait()
	mu.Lock()
	defer mu.Unlock()
	if most > bulkTotal || most == 0 {
		t.Errorf("peak of %d bytes of bulk data, limit %d", most, bulkTotal)
	}
	waitFor(t, "all memory to be released", func() bool { return ts.Stats().Bytes == 0 && ts.Stats().Calls == 0 })
	if !ts.common.TryAcquire(bulkTotal) {
		t.Error("common memory was not released completely")
	}
	ts.common.Release(bulkTotal)
}

// Small calls are bounded over all connections, too, and a connection that comes late is still served.
func TestServer_smallCallsAreBoundedOverAllConnections(t *testing.T) {
	const conns, calls, size = 100, 32, 15 << 10
	limits := Limits{Total: 4 << 20, Record: 128 << 10, Linger: time.Millisecond}
	ts := startServer(t, limits)
	ts.started = make(chan struct{}, conns*calls)
	var stream []byte
	for i := range calls {
		stream = append(stream, mark(true, append(callRecord(Call{XID: uint32(i), Prog: testProg, Vers: 3, Proc: procBlock}), make([]byte, size)...))...)
	}
	for range conns {
		nc := kit.DialRaw(t, ts.addr)
		go func() { _, _ = nc.Write(stream) }() // what the server does not take waits in the sockets
	}
	waitFor(t, "a call of each connection", func() bool { return ts.Stats().Calls >= conns })
	held := 0
	waitFor(t, "the server to take no more", func() bool {
		before := held
		ts.letTimePass(t)
		held = ts.Stats().Bytes
		return held == before
	})
	const call = callCost + 2*(18<<10)
	if allowed := limits.Total/smallPart + conns*call; held > allowed {
		t.Errorf("calls in flight hold %d KiB, at most %d are allowed", held>>10, allowed>>10)
	}
}

// Records that arrive in pieces need common memory before their length is known. None of them keeps what another one waits for.
func TestServer_recordsInPiecesDoNotWaitForEachOther(t *testing.T) {
	const conns, piece = 12, 40 << 10
	ts := startServer(t, bulkLimits(time.Hour))
	record := append(callRecord(Call{Prog: testProg, Vers: 3, Proc: procNull}), make([]byte, 3*piece)...)
	var all []net.Conn
	for range conns {
		nc := kit.DialRaw(t, ts.addr)
		send(t, nc, mark(false, record[:piece]))
		all = append(all, nc)
	}
	waitFor(t, "a record to wait for memory", func() bool { return ts.Count(EventMemory) > 0 })
	for _, nc := range all {
		send(t, nc, append(mark(false, record[piece:2*piece]), mark(true, record[2*piece:])...))
	}
	for i, nc := range all {
		if _, err := io.ReadFull(nc, make([]byte, 28)); err != nil {
			t.Fatalf("record %d got no answer: %v", i, err)
		}
	}
}

// A call that holds common memory for its record must not wait for more. No real call has much data in both directions.
func TestServer_aLargeCallGetsNoLargeReply(t *testing.T) {
	ts := startServer(t, bulkLimits(time.Hour))
	nc := kit.DialRaw(t, ts.addr)
	record := append(callRecord(Call{Prog: testProg, Vers: 3, Proc: procBulk}, bulkReply), make([]byte, 100<<10)...)
	send(t, nc, mark(true, record))
	if got, err := io.ReadAll(nc); len(got) > 0 || err != nil {
		t.Errorf("the server sent %d bytes, %v; want a closed connection", len(got), err)
	}
	if ts.Count(EventNotRPC) != 1 {
		t.Error("the call is not counted")
	}
}

// The length of a record with several fragments is not known at first. The excess reservation is returned.
func TestServer_fragmentsReserveNoMoreThanTheirRecord(t *testing.T) {
	ts := startServer(t, Limits{})
	nc := kit.DialRaw(t, ts.addr)
	record := callRecord(Call{XID: 1, Prog: testProg, Vers: 3, Proc: procBlock})
	stream := append(mark(false, record[:8]), mark(false, record[8:20])...)
	send(t, nc, append(stream, mark(true, record[20:])...))
	<-ts.started
	if st := ts.Stats(); st.Bytes != callCost+recordCost(len(record)) {
		t.Errorf("a call of %d bytes in three fragments uses %+v", len(record), st)
	}
	ts.release <- struct{}{}
	if _, err := io.ReadFull(nc, make([]byte, 28)); err != nil {
		t.Fatal(err)
	}
	waitFor(t, "the memory to be released", func() bool { return ts.Stats() == Stats{Conns: 1} })
}

// dialFrom connects from another address of this machine.
func dialFrom(t *testing.T, from, addr string) (*Client, error) {
	t.Helper()
	d := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}}
	nc, err := d.Dial("tcp", addr)
	if err != nil {
		return nil, err
	}
	c := NewClient(nc)
	t.Cleanup(func() { c.Close() })
	return c, nil
}

// A machine that opens as many connections as it can, and uses them all, does not lock others out.
func TestServer_connectionsAreSharedFairly(t *testing.T) {
	const limit = 10
	ts := startServer(t, Limits{Conns: limit, Evict: time.Hour})
	ctx := testContext(t)
	if c, err := dialFrom(t, "127.0.0.2", ts.addr); err != nil {
		prereq.Skip(t, "a second loopback address", err)
	} else if err := echo(ctx, c, nil); err != nil {
		t.Fatal(err)
	}
	for range 3 * limit {
		c, err := dialFrom(t, "127.0.0.2", ts.addr)
		if err != nil {
			t.Fatal(err)
		}
		go c.Call(ctx, Call{Prog: testProg, Vers: 3, Proc: procBlock}, nil) //nolint:errcheck // refused, evicted or closed at the end
	}
	waitFor(t, "the flood to have all connections", func() bool { return ts.Conns() == limit && ts.Count(EventRefused) >= 2*limit })
	var quiet []*Client
	for i := range 4 {
		c, err := dialFrom(t, "127.0.0.3", ts.addr)
		if err != nil {
			t.Fatal(err)
		}
		if err := echo(ctx, c, nil); err != nil {
			t.Fatalf("connection %d of another machine: %v", i+1, err)
		}
		quiet = append(quiet, c)
	}
	for range limit { // the flood continues
		if c, err := dialFrom(t, "127.0.0.2", ts.addr); err == nil {
			_ = echo(ctx, c, nil) // probably refused
		}
	}
	for i, c := range quiet {
		if err := echo(ctx, c, nil); err != nil {
			t.Errorf("connection %d of the other machine was lost: %v", i+1, err)
		}
	}
	if ts.Conns() > limit {
		t.Errorf("%d connections, limit %d", ts.Conns(), limit)
	}
}
