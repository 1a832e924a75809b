package rpc

import (
	"crypto/rand"
	"encoding/binary"
	"math/bits"
	"net"
	"time"
)

// Origin tells how a call arrived. It distinguishes a retransmission from a new call with the same bytes, and an old call in the
// socket of a server that was frozen from a new one.
type Origin struct {
	Conn  ConnID // the connection; only the port for datagrams
	First uint32 // transaction id of the first call on the connection
	Past  bool   // the client's system had received the reply to that first call
	Mark  uint64 // the last mark set before the call was sent (Server.Mark), or 0
	// Fresh is when the call first arrived, in Unix nanoseconds. It is 0 if the server cannot rule out an earlier copy on this
	// connection.
	Fresh int64

	conn  *conn
	opens bool // this is the first call
}

// ConnID identifies a connection: random bytes, unique among servers and unknown to the peer, then the peer's port.
// A connection may take the last random bytes from an earlier one (runs.go).
type ConnID [16]byte

// Offsets in a ConnID. fsop.Conn has the same.
const (
	seriesAt = 8
	runAt    = 12
	portAt   = 14
)

// Port returns the peer's port.
func (id ConnID) Port() uint16 { return binary.BigEndian.Uint16(id[portAt:]) }

func (id *ConnID) setPort(port uint16) { binary.BigEndian.PutUint16(id[portAt:], port) }

func newConnID(nc net.Conn) (id ConnID) {
	_, _ = rand.Read(id[:]) // never fails
	id.setPort(addrPortOf(nc.RemoteAddr()).Port())
	return id
}

// origins is a connection's record for Origin, guarded by conn.mu.
type origins struct {
	any      bool   // a call has arrived
	first    uint32 // transaction id of the first call
	replied  uint64 // bytes written up to the end of its reply; 0 before
	received bool   // the peer has acknowledged them

	// Clients count their calls, but Linux sends its counter in the machine's own byte order.
	bigEndian, littleEndian highestIDs

	mark uint64 // for arriving calls
	next uint64 // the mark for calls whose stream offset is at least from; 0 if there is none
	from uint64
}

// Mark sets Origin.Mark to v for calls sent from now on. Calls sent earlier that still wait in a socket keep the previous mark.
func (s *Server) Mark(v uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mark = v
	for c := range s.conns {
		c.setMark(v)
	}
}

// MarkConn is Server.Mark for the call's own connection.
func (o *Origin) MarkConn(v uint64) {
	if o.conn != nil {
		o.conn.setMark(v)
	}
}

func (c *conn) setMark(v uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	o := &c.origins
	if v <= max(o.mark, o.next) {
		return
	}
	unread := unreadBytes(c.nc) // read before progress.in: bytes read in between make the place too late, never too early
	if c.sealed != nil {
		unread += c.sealed.held.Load()
	}
	place := c.progress.in.Load() + unread
	if o.next != 0 && place > o.from {
		return // calls since the previous mark must get that mark first
	}
	o.next, o.from = v, place
}

// origin returns the Origin of the call that begins at offset in the stream.
func (c *conn) origin(xid uint32, offset uint64) Origin {
	c.mu.Lock()
	defer c.mu.Unlock()
	o := &c.origins
	opens := !o.any
	if opens {
		o.any, o.first = true, xid
	}
	if o.next != 0 && offset >= o.from {
		o.mark, o.next = o.next, 0
	}
	if !o.received && o.replied != 0 {
		acked, ok := ackedBytes(c.nc)
		o.received = ok && acked >= o.replied
	}
	return Origin{Conn: c.id, First: o.first, Past: o.received, Mark: o.mark, Fresh: o.fresh(xid), conn: c, opens: opens}
}

// fresh returns Origin.Fresh for an arriving call. Both records see every id, so a repeated one
// raises neither, however the client numbers its calls.
func (o *origins) fresh(xid uint32) int64 {
	big := o.bigEndian.raise(xid, o.first)
	little := o.littleEndian.raise(bits.ReverseBytes32(xid), bits.ReverseBytes32(o.first))
	if !big && !little {
		return 0
	}
	return time.Now().UnixNano()
}

// highestIDs has the highest transaction id so far for each remainder, as a distance from the first
// id. Clients number their calls in order, but do not quite send them so.
type highestIDs [64]uint32

// raise records an id, and reports whether it is higher than all earlier ones with its remainder.
func (h *highestIDs) raise(xid, first uint32) bool {
	const overtaken = 1 << 16 // the first call need not have the lowest id
	distance := xid - first + overtaken
	highest := &h[xid%uint32(len(h))]
	if distance <= *highest {
		return false
	}
	*highest = distance
	return true
}
