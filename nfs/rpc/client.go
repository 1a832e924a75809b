package rpc

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
	"time"

	"bfsd/nfs/internal/bufpool"
	"bfsd/nfs/xdr"
)

// clientRecordMax bounds a reply, in bytes.
const clientRecordMax = 4 << 20

// ErrClientClosed is returned by calls after Close.
var ErrClientClosed = errors.New("rpc: client closed")

// ErrNotSent is wrapped by the error of a call that was not sent completely, so no server can have executed it.
var ErrNotSent = errors.New("rpc: call was not sent")

// Client makes calls over one connection, concurrently; replies may come in any order. It does not reconnect.
type Client struct {
	nc     net.Conn
	pool   bufpool.Pool
	reader *recordReader
	done   chan struct{} // closed when receive returns

	turn chan struct{} // holds one token: its holder may write

	mu      sync.Mutex
	xid     uint32
	pending map[uint32]chan answer
	err     error // why the connection is unusable
	calls   uint64
}

// answer is a reply record and its results, or an error.
type answer struct {
	record  *bufpool.Buffer
	results []byte
	err     error
}

// NewClient returns a client that owns nc.
func NewClient(nc net.Conn) *Client {
	c := &Client{
		nc:      nc,
		done:    make(chan struct{}),
		turn:    make(chan struct{}, 1),
		pending: make(map[uint32]chan answer),
		xid:     rand.Uint32(), // random, so that a duplicate request cache does not take the calls for another client's
	}
	c.reader = newRecordReader(nc, &c.pool, clientRecordMax, func(int, int, bool) error { return nil })
	c.turn <- struct{}{}
	go c.receive()
	return c
}

// Call makes one call and returns its results, which the caller may keep. call gives program, version, procedure and credential;
// the client chooses the transaction id. args appends the arguments, and may reference data that does not change until Call
// returns. If ctx ends in the middle of writing, the connection becomes unusable, as half a record cannot be taken back.
func (c *Client) Call(ctx context.Context, call Call, args func(*xdr.Encoder)) ([]byte, error) {
	a, err := c.exchange(ctx, call, args)
	return a.results, err
}

// Do is Call for results that are consumed at once: they are valid until use returns. Do returns the error of use.
func (c *Client) Do(ctx context.Context, call Call, args func(*xdr.Encoder), use func(results []byte) error) error {
	a, err := c.exchange(ctx, call, args)
	if err != nil {
		return err
	}
	defer c.pool.Put(a.record)
	return use(a.results)
}

func (c *Client) exchange(ctx context.Context, call Call, args func(*xdr.Encoder)) (answer, error) {
	got := make(chan answer, 1)
	xid, err := c.register(got)
	if err != nil {
		return answer{}, fmt.Errorf("%w: %w", ErrNotSent, err)
	}
	call.XID = xid
	if err := c.write(ctx, &call, args); err != nil {
		c.forget(xid)
		return answer{}, fmt.Errorf("%w: %w", ErrNotSent, err)
	}
	select {
	case a := <-got:
		return a, a.err
	case <-ctx.Done():
		c.forget(xid)
		return answer{}, fmt.Errorf("wait for reply: %w", ctx.Err())
	}
}

// Calls returns the number of calls made.
func (c *Client) Calls() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.calls
}

// Close closes the connection. Calls in flight fail.
func (c *Client) Close() error {
	c.fail(ErrClientClosed)
	<-c.done
	return nil
}

func (c *Client) register(got chan answer) (uint32, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err != nil {
		return 0, c.err
	}
	c.xid++
	for c.pending[c.xid] != nil {
		c.xid++
	}
	c.pending[c.xid] = got
	c.calls++
	return c.xid, nil
}

func (c *Client) forget(xid uint32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.pending, xid)
}

// fail closes the connection and fails all pending calls.
func (c *Client) fail(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err == nil {
		c.err = err
	}
	c.nc.Close()
	for xid, got := range c.pending {
		got <- answer{err: c.err} // never blocks: the channel has room for the one answer
		delete(c.pending, xid)
	}
}

// recordOf encodes a call behind a record mark. args may be nil.
func recordOf(call *Call, args func(*xdr.Encoder)) *xdr.Encoder {
	e := xdr.NewEncoder(make([]byte, headerLen, 512))
	encodeCall(e, call)
	if args != nil {
		args(e)
	}
	e.PutUint32(0, lastFragment|uint32(e.Len()-headerLen))
	return e
}

func (c *Client) write(ctx context.Context, call *Call, args func(*xdr.Encoder)) error {
	e := recordOf(call, args)
	select {
	case <-c.turn:
	case <-ctx.Done():
		return ctx.Err()
	}
	if err := ctx.Err(); err != nil { // nothing was written, so the connection stays usable
		c.turn <- struct{}{}
		return err
	}
	interrupted := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		_ = c.nc.SetWriteDeadline(time.Unix(1, 0)) // fails only if the connection is closed, which also interrupts the write
		close(interrupted)
	})
	bufs := net.Buffers(e.Pieces(nil))
	_, err := bufs.WriteTo(c.nc)
	if !stop() {
		<-interrupted
		if err == nil {
			err = c.nc.SetWriteDeadline(time.Time{})
		}
	}
	c.turn <- struct{}{}
	if err != nil {
		c.fail(err)
	}
	return err
}

// receive delivers replies to the pending calls until the connection ends.
func (c *Client) receive() {
	defer close(c.done)
	for {
		record, err := c.reader.next()
		if err != nil {
			c.fail(fmt.Errorf("receive reply: %w", err))
			return
		}
		d := xdr.NewDecoder(record.B)
		xid, failure, bad := decodeReply(d)
		if bad != nil {
			c.fail(fmt.Errorf("decode reply: %w", bad))
			return
		}
		a := answer{record: record, err: failure}
		if failure == nil {
			a.results = d.Rest()
		}
		c.mu.Lock()
		got, ok := c.pending[xid]
		delete(c.pending, xid)
		c.mu.Unlock()
		if ok {
			got <- a
		}
	}
}
