package nfs4

import (
	"encoding/binary"
	"hash/crc32"
	"net/netip"
	"slices"
	"time"

	"bfsd/nfs/rpc"
	"bfsd/nfs/xdr"
)

// slot is one line of calls. A call begins when the one before it has its reply. Its fields are guarded by clients.mu.
type slot struct {
	conn     rpc.ConnID // by which the last call came; zero: nothing is known of the slot
	sequence uint32     // of that call
	served   bool       // there was one
	busy     bool
	reply    []byte // nil: it is made again, and the file system repeats the results of changes
	sum      uint32 // of the call
}

// follows reports whether a call can be the slot's next one. A client that comes by another connection may have used another front end
// meanwhile.
func (l *slot) follows(sequence uint32, by rpc.ConnID) bool {
	unknown := l.conn == rpc.ConnID{}
	return sequence == l.sequence+1 || by != l.conn && (unknown || int32(sequence-l.sequence) > 0)
}

const (
	// callRoom is the least that a call has before its arguments, and sequenceReply what the result of SEQUENCE takes.
	callRoom      = 40
	sequenceReply = 44
	// changeReply is the most that the result of a change takes. A change is only made if there is room for it.
	changeReply = 96
	// errorReply is the most that an error takes.
	errorReply = 12
	// Each session may keep replies of keptOwn bytes, and more while all have less than keptShared. Other replies are made again.
	keptOwn    = 4 << 10
	keptShared = 8 << 20
)

// room returns how many bytes the reply may still have after a number of operations, if the next one can fail.
func (c *compound) room(done int) int {
	room := c.limit - c.reply.Len()
	if done < c.ops {
		room -= errorReply
	}
	return room
}

// sequence is SEQUENCE (RFC 8881 §18.46), which begins each COMPOUND of a session.
func sequence(c *compound, d *xdr.Decoder) action {
	id, sequence, number := decodeSessionID(d), d.Uint32(), d.Uint32()
	d.Uint32() // the highest slot that the client uses
	keeps := d.Bool()
	sum := c.summary(d)
	return func() (status, body) {
		cs := &c.s.clients
		cs.mu.Lock()
		defer cs.mu.Unlock()
		s := cs.session(id, c.caller())
		if s != nil {
			s.hear(c.call.Peer)
			if result := c.checkLocks(s.client); result != ok {
				return result, nil
			}
			s = cs.sessions[id]
		}
		if s == nil {
			return errBadSession, nil
		}
		if result := c.bound(s, keeps); result != ok {
			return result, nil
		}
		if number >= s.agreed.requests {
			return errBadSlot, nil
		}
		l := &s.slots[number]
		again := l.served && sequence == l.sequence
		switch {
		case !again && !l.follows(sequence, c.call.Origin.Conn):
			return errSeqMisordered, nil
		case l.busy:
			return errDelay, nil // the first copy is being served
		case again && l.sum != sum:
			return errSeqFalseRetry, nil
		case again && l.reply != nil:
			c.replay = l.reply
			return ok, nil
		}
		c.repeated = sequence != l.sequence+1 || l.conn == rpc.ConnID{}
		if c.repeated && !again && l.conn != (rpc.ConnID{}) { // the calls in between went elsewhere
			cs.cameBack(s.client)
		}
		cs.setReply(s, l, nil)
		*l = slot{conn: c.call.Origin.Conn, sequence: sequence, served: true, busy: true, sum: sum}
		c.session, c.slot, c.slotNumber, c.sequence, c.keeps = s, l, number, sequence, keeps
		c.call.Origin.Past = false // the session distinguishes this call from those of a restarted client
		c.keepOpenFiles()
		highest, flags := s.agreed.requests-1, s.flags()
		target := highest
		if throttled := c.s.cfg.Throttled; throttled != nil && throttled() {
			target = min(highest, slotsThrottled-1)
		}
		c.recovers = s.client.told
		if s.client.told = s.client.lost || s.client.reclaims == reclaimsAgain; !s.client.told {
			c.recovers, s.client.heldBack = false, 0
		}
		return ok, func(e *xdr.Encoder) {
			e.Fixed(id[:])
			e.Uint32(sequence)
			e.Uint32(number)
			e.Uint32(highest)
			e.Uint32(target)
			e.Uint32(flags)
		}
	}
}

// hear records that the client of a session is alive.
func (s *session) hear(peer netip.Addr) {
	cl := s.client
	s.heard = time.Now()
	cl.heard, cl.silent, cl.peer, cl.moved = s.heard, false, peer, cl.moved || peer != cl.peer
}

// flags tells the client that it has lost its locks, or has to reclaim them (sr_status_flags). The RFC keeps the first flag until the client
// has given up all that it has lost. Linux does not do that, and takes the flag for the loss of all its locks each time. So the client only
// has to test or give up anything, and does not hear of lost opens before it uses them.
func (s *session) flags() (flags uint32) {
	const (
		expiredSome   = 1 << 4
		restartedHere = 1 << 8 // until RECLAIM_COMPLETE
		noWayBack     = 1 << 9 // until BIND_CONN_TO_SESSION
	)
	cl := s.client
	if s.back.wanted && !s.back.conn.Open() {
		flags |= noWayBack
	}
	if cl.lost {
		flags |= expiredSome
	}
	if cl.reclaims == reclaimsAgain {
		flags |= restartedHere
	}
	return flags
}

// bound checks a call against what was agreed for its session.
func (c *compound) bound(s *session, keeps bool) status {
	c.limit, c.tooBig = int(s.agreed.response), errRepTooBig
	if keeps && s.agreed.cached < s.agreed.response {
		c.limit, c.tooBig = int(s.agreed.cached), errRepTooBigToCache
	}
	if len(c.call.Args) > bulkCall {
		c.limit = min(c.limit, bulkCall)
	}
	switch {
	case c.ops > int(s.agreed.operations):
		return errTooManyOps
	case len(c.call.Args)+callRoom > int(s.agreed.request):
		return errReqTooBig
	case c.room(1) < sequenceReply:
		return c.tooBig
	}
	return ok
}

// summary is a checksum of the caller and the first operations after SEQUENCE.
func (c *compound) summary(d *xdr.Decoder) uint32 {
	rest := c.call.Args[len(c.call.Args)-d.Remaining():]
	head := binary.BigEndian.AppendUint32(nil, c.call.Cred.UID)
	head = binary.BigEndian.AppendUint32(head, uint32(len(rest)))
	return crc32.ChecksumIEEE(append(head, rest[:min(len(rest), 512)]...))
}

// change returns the numbers by which the file system recognizes a change when it comes again.
func (c *compound) change() (caller, transaction uint32) {
	place := binary.BigEndian.AppendUint16([]byte{byte(c.slotNumber), byte(c.index)}, c.tries)
	return crc32.ChecksumIEEE(append(c.session.id[:], place...)), max(c.sequence, 1)
}

// keep keeps the reply for a repetition of the call.
func (c *compound) keep(reply *xdr.Encoder, start int) {
	if c.slot == nil || !c.keeps || reply.Len()-start > replyMax {
		return
	}
	cs, s, size := &c.s.clients, c.session, reply.Len()-start
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if cs.sessions[s.id] == s && (s.kept+size <= keptOwn || cs.kept+size <= keptShared) {
		cs.setReply(s, c.slot, slices.Clone(reply.Bytes()[start:]))
	}
}

func (cs *clients) setReply(s *session, l *slot, reply []byte) {
	more := len(reply) - len(l.reply)
	l.reply, s.kept, cs.kept = reply, s.kept+more, cs.kept+more
}

// end lets the slot's next call begin.
func (c *compound) end() {
	if c.slot != nil {
		c.s.clients.mu.Lock()
		defer c.s.clients.mu.Unlock()
		c.slot.busy = false
	}
}
