package rpc

import (
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"slices"

	"bfsd/nfs/xdr"
)

// backReplyMax bounds a reply of a peer, in bytes. A longer one is ignored.
const backReplyMax = 4 << 10

// Back makes calls to the peer of a connection over that connection, as NFS version 4.1 does (RFC 8881 §2.10.3.1). The zero value
// stands for no connection.
type Back struct{ conn *conn }

// Back returns the way back to the caller.
func (o *Origin) Back() Back { return Back{o.conn} }

// Open reports whether the connection can carry calls.
func (b Back) Open() bool { return b.conn != nil && b.conn.ctx.Err() == nil }

// Local returns the address and port that the peer has called; "" without a connection.
func (b Back) Local() string {
	if b.conn == nil {
		return ""
	}
	return b.conn.nc.LocalAddr().String()
}

// Context ends with the connection, which must exist.
func (b Back) Context() context.Context { return b.conn.ctx }

// Call makes a call and returns its results. The caller bounds how many are in flight.
func (b Back) Call(ctx context.Context, call Call, args func(*xdr.Encoder)) ([]byte, error) {
	if !b.Open() {
		return nil, ErrNotSent
	}
	c, answered := b.conn, make(chan []byte, 1)
	c.mu.Lock()
	if c.called == nil {
		c.called = make(map[uint32]chan<- []byte)
	}
	c.lastXID++
	call.XID = c.lastXID
	c.called[call.XID] = answered
	c.calls++ // until it is written, like a reply
	c.mu.Unlock()
	defer func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.called, call.XID)
	}()
	r := c.srv.newReply()
	r.cost = grant{}
	encodeCall(&r.enc, &call)
	args(&r.enc)
	c.send(r)
	select {
	case record := <-answered:
		d := xdr.NewDecoder(record)
		_, refused, bad := decodeReply(d)
		if bad != nil {
			return nil, fmt.Errorf("decode the peer's reply: %w", bad)
		}
		return d.Rest(), refused
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-c.ctx.Done():
		return nil, net.ErrClosed
	}
}

// answers passes a reply to the call that waits for it, if any still does. It reports false for other records, and for all on a
// connection that has carried no call to the peer.
func (c *conn) answers(record []byte) bool {
	if len(record) < 8 || binary.BigEndian.Uint32(record[4:]) != msgReply {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	xid := binary.BigEndian.Uint32(record)
	if answered := c.called[xid]; answered != nil && len(record) <= backReplyMax {
		answered <- slices.Clone(record)
		delete(c.called, xid)
	}
	return c.called != nil
}
