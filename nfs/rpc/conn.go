package rpc

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"bfsd/nfs/internal/bufpool"
)

var (
	// errStopped ends reading when the server closes the connection.
	errStopped = errors.New("rpc: connection is being closed")
	// errBadRecord ends reading after a record without a valid call header.
	errBadRecord = errors.New("rpc: bad record")
	// errPassedOn ends reading by a goroutine while another reads on.
	errPassedOn = errors.New("rpc: another goroutine reads the connection")
	// errIdle ends reading after Limits.Idle.
	errIdle = fmt.Errorf("rpc: connection is idle: %w", os.ErrDeadlineExceeded)
)

// conn is one connection. One of the server's workers (worker.go) reads at a time. Each call has a worker to itself; a lone small call
// has the one that reads. A worker that finishes a reply while nobody is writing becomes the writer (reply.go).
type conn struct {
	srv    *Server
	nc     net.Conn
	id     ConnID  // final from the first call on
	series *series // nil before the first call; guarded by runTable.mu
	peer   netip.Addr
	local  netip.Addr
	holder atomic.Pointer[Holder] // nil without a valid certificate
	sealed *sealed                // nil without TLS; set under mu, when the handshake begins
	reader *recordReader
	rights *rights         // nil before the first byte; only the reading goroutine uses it
	ctx    context.Context // ends when the connection is unusable
	cancel context.CancelFunc

	reading     context.Context // ends when reading must stop
	stopReading context.CancelFunc
	progress    progress

	handlers sync.WaitGroup

	mu       sync.Mutex
	freed    sync.Cond                  // signals that calls or bytes fell, or that stopping was set
	calls    int                        // in flight, from arrival of the record to departure of the reply
	running  map[uint32]*bufpool.Buffer // records of the calls being served, by transaction id
	bytes    int                        // reserved for calls in flight and for the record being received
	small    int                        // the part of bytes taken by small reservations
	held     grant                      // the part of bytes for the record being received
	idle     time.Time                  // time of the last activity; valid while calls is 0
	machine  string                     // the peer's own name for itself, if known
	stopping bool                       // stop reading, finish the calls in flight, close
	dead     bool                       // the socket is closed and replies are discarded
	origins  origins
	called   map[uint32]chan<- []byte // calls to the peer that wait for a reply (back.go); nil before the first
	lastXID  uint32                   // of those

	shaking   bool     // in a TLS handshake, which must end: Linux takes a broken one for a refusal
	receiving bool     // a record has begun to arrive
	waiting   bool     // waiting for memory to receive it
	out       []*reply // finished replies that no writer has taken yet
	writing   bool     // a goroutine is writing

	// Buffers of the goroutine that is writing. They refer to no reply between writes.
	batch  []*reply
	pieces [][]byte
	unsent net.Buffers // the rest of pieces
}

func newConn(s *Server, nc net.Conn) *conn {
	c := &conn{srv: s, nc: nc, id: newConnID(nc), idle: time.Now(), running: make(map[uint32]*bufpool.Buffer)}
	c.freed.L = &c.mu
	c.peer, c.local = hostOf(nc.RemoteAddr()), hostOf(nc.LocalAddr())
	c.ctx, c.cancel = context.WithCancel(s.ctx)
	c.reading, c.stopReading = context.WithCancel(c.ctx)
	c.reader = newRecordReader(watchedReader{c}, &s.pool, s.limits.Record, c.reserveRecord)
	return c
}

// hostOf returns the IP address at one end of a connection, or the zero Addr.
func hostOf(end net.Addr) netip.Addr { return addrPortOf(end).Addr() }

func addrPortOf(end net.Addr) netip.AddrPort {
	if a, ok := end.(*net.TCPAddr); ok {
		return netip.AddrPortFrom(a.AddrPort().Addr().Unmap(), uint16(a.Port))
	}
	return netip.AddrPort{}
}

// run reads the connection until it ends, or another worker reads on. It overwrites t, the
// worker's task, with each call.
func (c *conn) run(t *task) {
	err := c.read(t)
	if errors.Is(err, errPassedOn) {
		return
	}
	defer c.srv.ended(c)
	c.free(c.take())
	c.set(&c.receiving, false)
	c.countEnd(err)
	op, network := errors.AsType[*net.OpError](err)
	network = network && op.Op != "local error" // crypto/tls has found a damaged record
	closed := errors.Is(err, io.EOF)
	if !closed {
		c.srv.runs.leave(c, false)
	}
	switch {
	case closed, errors.Is(err, errStopped), errors.Is(err, os.ErrDeadlineExceeded):
	case errors.Is(err, errHandshake):
		c.failHandshake(err)
	case errors.Is(err, io.ErrUnexpectedEOF), network:
		c.kill() // the peer is gone
	default:
		c.srv.complaints.warn(c.srv.log, "closed a connection: malformed rpc", "peer", c.nc.RemoteAddr(), "err", err)
	}
	c.handlers.Wait() // the peer may still read, even if it has half-closed
	if closed {
		c.srv.runs.leave(c, true)
	} else {
		c.linger()
	}
	c.kill()
}

// countEnd counts why reading ended.
func (c *conn) countEnd(err error) {
	switch {
	case errors.Is(err, errIdle):
		c.srv.count(EventIdle)
	case errors.Is(err, os.ErrDeadlineExceeded) && !c.isStopping():
		c.srv.count(EventUnfinished)
	case errors.Is(err, errRecordTooLong), errors.Is(err, errTooManyFragments):
		c.srv.count(EventTooLong)
	case errors.Is(err, errBadRecord):
		c.srv.count(EventNotRPC)
	case errors.Is(err, errHandshake):
		c.srv.count(EventHandshake)
	}
}

func (c *conn) isStopping() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.stopping
}

// set changes a flag that mu guards.
func (c *conn) set(flag *bool, to bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	*flag = to
}

// linger gives the peer time to read the last replies: closing a socket with unread input discards them.
func (c *conn) linger() {
	c.mu.Lock()
	dead := c.dead
	c.mu.Unlock()
	if !dead && c.sealed != nil && !c.sealed.shaking {
		dead = c.sealed.notifyClose() != nil
	}
	half, ok := c.nc.(interface{ CloseWrite() error })
	if dead || !ok || half.CloseWrite() != nil {
		return
	}
	if c.nc.SetReadDeadline(time.Now().Add(c.srv.limits.Linger)) == nil {
		_, _ = io.Copy(io.Discard, c.nc) // any error ends the wait as well
	}
}

// kill closes the connection at once.
func (c *conn) kill() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stopping, c.dead = true, true
	c.cancel()
	c.nc.Close()
	c.freed.Broadcast()
}

// stop ends reading and closes the connection when the calls in flight are answered.
func (c *conn) stop() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stopping = true
	c.stopReading()
	if !c.shaking {
		_ = c.nc.SetReadDeadline(time.Unix(1, 0)) // fails only on a closed connection
	}
	c.freed.Broadcast()
}

// isFrom reports whether the peer may be the named machine: the names are equal, or one of them is unknown.
func (c *conn) isFrom(machine string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.machine == "" || machine == "" || c.machine == machine
}

// idleSince returns the time since when no call is in flight, or false if one is.
func (c *conn) idleSince() (time.Time, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.idle, c.calls == 0
}

// deadline sets the read deadline, unless stop has already ended reading. It is called at the beginning and end of each record,
// so it also restarts the idle time.
func (c *conn) deadline(d time.Duration) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stopping {
		return errStopped
	}
	c.idle, c.progress.since = time.Now(), c.progress.in.Load()
	return c.nc.SetReadDeadline(c.idle.Add(d))
}

// read hands calls to workers until the stream ends or is malformed.
func (c *conn) read(t *task) error {
	for {
		if err := c.await(); err != nil {
			return err
		}
		if c.rights == nil {
			may, err := c.srv.rightsOf(addrPortOf(c.nc.RemoteAddr()), addrPortOf(c.nc.LocalAddr()), c.nc)
			if err != nil {
				return errStopped
			}
			c.rights = &may
		}
		c.set(&c.receiving, true)
		offset := c.progress.in.Load() - uint64(c.reader.r.Buffered())
		record, err := c.reader.next()
		if err != nil {
			return err
		}
		c.set(&c.receiving, false)
		c.giveBackExcess(len(record.B))
		if c.answers(record.B) {
			c.srv.pool.Put(record)
			c.free(c.take())
			continue
		}
		*t = task{conn: c, record: record}
		call := &t.call
		if *call, t.deny, err = parseCall(record.B); err != nil {
			return fmt.Errorf("%w: %w", errBadRecord, err)
		}
		if t.isProbe() { // before c.origin, because it is not the first call
			upgraded, err := c.probed(t, offset == 0)
			if err != nil {
				return err
			}
			if upgraded {
				c.srv.pool.Put(record)
				continue
			}
		}
		call.Peer, call.Holder = c.caller()
		if !c.origins.any { // only the reading goroutine changes it
			c.srv.runs.join(c, call)
		}
		call.Local, call.TLS, call.Origin = c.local, c.sealed != nil, c.origin(call.XID, offset)
		if err := c.authorize(t); err != nil {
			return err
		}
		if err := c.reserve(callCost); err != nil {
			return err
		}
		if bound := c.replyBound(call); bound > smallMax && c.held.bulk > 0 {
			return fmt.Errorf("%w: a call of %d bytes asks for a reply of %d", errBadRecord, len(record.B), bound) // no call has both, and it could not wait
		} else if bound > 0 {
			if err := c.reserve(bound); err != nil {
				return err
			}
		}
		t.cost = c.take()
		if !c.begin(call, record, t.cost) {
			c.srv.pool.Put(record)
			c.srv.count(EventRepeated)
			*t = task{}
			continue
		}
		c.handlers.Add(1)
		if t.deny == nil {
			c.srv.arrived(call)
		}
		if t.cost.bulk > 0 || c.reader.buffered() {
			c.srv.start(t)
		} else if !c.serveAlone(t) {
			return errPassedOn
		}
		*t = task{} // keep nothing of it while waiting
	}
}

// release ends a call and returns its memory.
func (c *conn) release(g grant) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.releaseLocked(g)
}

func (c *conn) releaseLocked(g grant) {
	if c.calls--; c.calls == 0 {
		c.idle = time.Now()
	}
	c.freeLocked(g)
}

// begin registers a call in flight. It returns false for a retransmission of a call that is still being served: clients
// retransmit on the same connection after a timeout (Linux: timeo, 60 s), and one reply is enough.
func (c *conn) begin(call *Call, record *bufpool.Buffer, reserved grant) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if call.Cred.Machine != "" {
		c.machine = call.Cred.Machine
	}
	if first, twice := c.running[call.XID]; !twice {
		c.running[call.XID] = record
	} else if bytes.Equal(first.B, record.B) {
		c.freeLocked(reserved)
		return false
	}
	c.calls++
	return true
}

// ran unregisters a served call, whose record is no longer needed.
func (c *conn) ran(xid uint32, record *bufpool.Buffer) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.running[xid] == record {
		delete(c.running, xid)
	}
}

// await waits for the first byte of a record, at most for Limits.Idle, and then sets the deadline for the rest.
func (c *conn) await() error {
	if c.reader.buffered() {
		return nil // nothing will block, so no deadline is needed
	}
	for {
		if err := c.deadline(c.srv.limits.Idle); err != nil {
			return err
		}
		_, err := c.reader.r.Peek(1)
		switch {
		case err != nil:
		case c.reader.buffered(): // an earlier deadline would wake a thread to no purpose
			return nil
		default:
			return c.deadline(c.srv.limits.Read)
		}
		_, idle := c.idleSince()
		switch {
		case !errors.Is(err, os.ErrDeadlineExceeded):
			return err
		case idle && !c.isStopping():
			return errIdle
		case idle:
			return errStopped
		}
	}
}

// replyBound returns how much to reserve for a reply beyond callCost.
func (c *conn) replyBound(call *Call) int {
	p, ok := c.srv.programs[call.Prog]
	if !ok || p.ReplyBound == nil || call.Args == nil {
		return 0
	}
	return min(max(0, p.ReplyBound(call)), c.srv.limits.Bytes/2, c.srv.limits.Total/2)
}

// serve runs one call and sends the reply.
func (c *conn) serve(ctx context.Context, t *task) {
	defer c.handlers.Done()
	r := c.srv.newReply()
	r.cost, r.opens = t.cost, t.call.Origin.opens
	outcome := Success
	if t.deny != nil {
		if !t.isProbe() { // a client may ask for TLS
			c.srv.count(EventDenied)
			c.srv.reportFlavor(&t.call, t.deny)
		}
		encodeDenied(&r.enc, t.deny)
	} else {
		outcome = c.srv.dispatch(ctx, &t.call, r)
	}
	c.ran(t.call.XID, t.record)
	c.srv.pool.Put(t.record)
	if outcome == Drop {
		c.srv.freeReply(r)
		c.stop()
		c.release(t.cost)
		c.srv.count(EventDropped)
		time.AfterFunc(c.srv.limits.Linger, c.kill) // other calls in flight may never be answered
		return
	}
	c.send(r)
}
