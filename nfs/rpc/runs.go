package rpc

import (
	"encoding/binary"
	"hash/maphash"
	"net/netip"
	"sync"
	"time"
)

// Some programs use the same transaction ids at each start, so a connection may begin with the same
// call as an earlier one. Such connections form a series. If the client had finished the earlier
// one, the next is of a new run of the program. Otherwise it may carry retransmissions, and is of
// the same run. ConnID tells both to the duplicate-request cache.
//
// runTable.mu guards all series, and is taken before conn.mu.

const (
	// seriesMax bounds each of the table's two generations.
	seriesMax = 8192
	// samePortWait is how long a finished connection's port stays in its run. Linux keeps its port
	// when it reconnects, and may have discarded a reply. Its server waits as long (RC_EXPIRE).
	samePortWait = 2 * time.Minute
)

// runTable has the most recently used series.
type runTable struct {
	mu           sync.Mutex
	newer, older map[seriesKey]*series
}

// seriesKey identifies a connection's first call.
type seriesKey struct {
	peer                 netip.Addr
	xid, prog, proc, uid uint32
	machine, args        uint64 // hashes
}

var seriesSeed = maphash.MakeSeed()

// series describes the latest of the connections that began with one call.
type series struct {
	id       ConnID
	conn     *conn     // nil after its end
	finished time.Time // when the client was first seen to have finished a connection of this run; or zero
}

// join gives a connection its series and run. first is its first call.
func (t *runTable) join(c *conn, first *Call) {
	key := seriesKey{
		peer: first.Peer, xid: first.XID, prog: first.Prog, proc: first.Proc, uid: first.Cred.UID,
		machine: maphash.String(seriesSeed, first.Cred.Machine), args: maphash.Bytes(seriesSeed, first.Args),
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.newer[key]
	if s == nil {
		s = t.older[key]
	}
	if s == nil {
		s = new(series)
	} else {
		s.continueWith(&c.id)
	}
	s.id, s.conn = c.id, c
	c.series = s
	if t.newer == nil || len(t.newer) >= seriesMax {
		t.newer, t.older = make(map[seriesKey]*series), t.newer
	}
	t.newer[key] = s
}

// continueWith writes the series and the run into the id of its next connection.
func (s *series) continueWith(id *ConnID) {
	s.noteFinished(false) // the connection's own goroutine may not have read its end yet
	copy(id[seriesAt:portAt], s.id[seriesAt:])
	samePort := id.Port() == s.id.Port()
	if s.finished.IsZero() || (samePort && time.Since(s.finished) <= samePortWait) {
		return
	}
	binary.BigEndian.PutUint16(id[runAt:], binary.BigEndian.Uint16(id[runAt:])+1)
	s.finished = time.Time{}
}

func (s *series) noteFinished(closed bool) {
	if s.conn != nil && s.finished.IsZero() && s.conn.finished(closed) {
		s.finished = time.Now()
	}
}

// leave records how a connection has ended, before its socket is closed. closed says that the
// client has ended its stream in order.
func (t *runTable) leave(c *conn, closed bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if s := c.series; s != nil && s.conn == c {
		s.noteFinished(closed)
		s.conn = nil
	}
}

// finished reports whether the client has read the reply to its first call. Its system has
// acknowledged that reply, and the client has then made another call or closed the connection in
// order. Closing a socket with unread data sends a reset instead (RFC 2525 §2.17).
func (c *conn) finished(closed bool) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	o := &c.origins
	if o.received || o.replied == 0 {
		return o.received
	}
	closed = closed || closedByPeer(c.nc)
	acked, known := ackedBytes(c.nc)
	return closed && known && acked >= o.replied
}
