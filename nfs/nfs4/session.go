package nfs4

import (
	"cmp"
	"encoding/binary"
	"hash/crc32"
	"maps"
	"slices"
	"time"

	"bfsd/fsstate"
	"bfsd/nfs/xdr"
)

const (
	// slotsMax is the most calls of a session in flight.
	slotsMax = 64
	// slotsThrottled is how many a client should use while writes are throttled. More large WRITEs
	// than a connection has memory for would wait in TCP, ahead of all other calls of that machine.
	slotsThrottled = 8
	// replyMax is the longest reply, in bytes, that is kept for a repetition.
	replyMax = 2 << 10
	// recordRoom is the room that a call and a reply have beside the data of a READ or WRITE.
	recordRoom = 16 << 10
	// recordMin is the least that a client must be able to send and to receive: a SEQUENCE.
	recordMin = 88
)

// sessionID is the client's id (8 bytes), the front end (2) and the process (2) that made the session, its number there (2), and a checksum.
// Any front end learns from it whose session it is.
type sessionID [sessionSize]byte

// mark is what the lock table keeps of a session with each of its locks. It has the last byte of the client's id, and all that follows
// but the checksum.
func (id *sessionID) mark() string { return string(id[7:14]) }

// parseMark returns the parts of a mark. Locks from release 0.3 have none.
func parseMark(mark string) (attempt uint8, maker [4]byte, valid bool) {
	if len(mark) != len(new(sessionID).mark()) {
		return 0, maker, false
	}
	return mark[0], [4]byte([]byte(mark[1:5])), true
}

// maker is the part of an id that stands for this process. Its stateids begin with the other half of life.
func (cs *clients) maker() [4]byte { return [4]byte{cs.front[0], cs.front[1], cs.life[2], cs.life[3]} }

type session struct {
	id     sessionID
	client *client
	agreed channel
	slots  []slot
	heard  time.Time
	// persists: the client may rely on it that replies to changes survive a restart. Unknown if another front end made the session.
	persists bool
	// takenUp: the client has used it through another front end, and may have replaced it without a word.
	takenUp bool

	back    backChannel
	waiters int // of its owners, for locks
	kept    int // bytes of the replies in its slots
}

// channel holds the attributes of a session's connections (RFC 8881 §18.36).
type channel struct{ padding, request, response, cached, operations, requests uint32 }

// channelMax is the most that is ever agreed on. It holds for sessions that other front ends made.
var channelMax = channel{
	request: fsstate.IOMax + recordRoom, response: fsstate.IOMax + recordRoom, cached: replyMax, operations: opsMax, requests: slotsMax,
}

func (a *channel) decode(d *xdr.Decoder) {
	for _, field := range []*uint32{&a.padding, &a.request, &a.response, &a.cached, &a.operations, &a.requests} {
		*field = d.Uint32()
	}
	if d.ArrayLen(1, 4) == 1 {
		d.Uint32() // RDMA
	}
}

func (a *channel) encode(e *xdr.Encoder) {
	for _, field := range []uint32{0, a.request, a.response, a.cached, a.operations, a.requests, 0} {
		e.Uint32(field)
	}
}

// agree returns what a client wants, as far as this server has it.
func (a *channel) agree() channel {
	m := &channelMax
	return channel{
		request: min(a.request, m.request), response: min(a.response, m.response), cached: min(a.cached, m.cached),
		operations: min(a.operations, m.operations), requests: max(1, min(a.requests, m.requests)),
	}
}

// createSession is CREATE_SESSION (RFC 8881 §18.36).
func createSession(c *compound, d *xdr.Decoder) action {
	const (
		persists   = 1 // the results of changes survive a restart
		callsBack  = 2 // this connection carries the back channel
		flagsKnown = 7
	)
	id, sequence, flags := clientID(d.Uint64()), d.Uint32(), d.Uint32()
	var fore, back channel
	fore.decode(d)
	back.decode(d)
	how, callable := decodeCallback(d, c.minor)
	return func() (status, body) {
		switch {
		case callable != ok:
			return callable, nil
		case flags&^flagsKnown != 0:
			return errInval, nil
		case min(fore.request, fore.response, back.request, back.response) < recordMin:
			return errTooSmall, nil
		}
		var holds bool
		if cl := c.confirms(id, sequence); cl != nil {
			var result status
			if holds, result = c.endFormerLives(cl.name, cl.served.Load()); result != ok {
				return result, nil
			}
		}
		cs := &c.s.clients
		cs.mu.Lock()
		defer cs.mu.Unlock()
		cl, created, result := c.mayCreate(id, sequence)
		if result != ok || created != nil {
			return result, created
		}
		if !cl.confirmed {
			cs.confirm(cl, holds)
		}
		s := cs.newSession(cl, fore.agree())
		s.persists, s.back.callback = flags&persists != 0, how
		granted := flags & persists
		if flags&callsBack != 0 && back.requests > 0 && back.operations >= 2 && s.back.bind(c.call.Origin.Back()) {
			granted |= callsBack
		}
		for i := range s.slots {
			s.slots[i].conn = c.call.Origin.Conn
		}
		cl.heard = s.heard
		cl.sequence++
		cl.created = func(e *xdr.Encoder) {
			e.Fixed(s.id[:])
			e.Uint32(sequence)
			e.Uint32(granted)
			s.agreed.encode(e)
			back.encode(e)
		}
		return ok, cl.created
	}
}

// mayCreate returns the client that wants a session, and the reply if it has made this one already. clients.mu is locked.
func (c *compound) mayCreate(id clientID, sequence uint32) (cl *client, created body, result status) {
	cl = c.s.clients.find(id)
	switch {
	case cl == nil:
		return nil, nil, errStaleClientID
	case cl.created != nil && sequence == cl.sequence-1:
		return cl, cl.created, ok
	case cl.created == nil && cl.user == anybody:
		cl.sequence = sequence // another front end knows it
	case sequence != cl.sequence:
		return nil, nil, errSeqMisordered
	case !cl.confirmed && cl.user != c.call.Cred.UID:
		return nil, nil, errClientIDInUse
	}
	return cl, nil, ok
}

// confirms returns the client if a new session will be its first in this life.
func (c *compound) confirms(id clientID, sequence uint32) *client {
	c.s.clients.mu.Lock()
	defer c.s.clients.mu.Unlock()
	if cl, created, result := c.mayCreate(id, sequence); result == ok && created == nil && !cl.confirmed {
		return cl
	}
	return nil
}

// confirm ends the other lives of a client. One that holds locks already takes a loss of this front end's memory for a restart.
func (cs *clients) confirm(cl *client, holds bool) {
	for _, other := range cs.byLife {
		if other != cl && other.isFormerLife(cl.id.life(), cl.peer) {
			cs.forget(other)
		}
	}
	cl.confirmed, cl.since, cl.reclaims, cl.holds = true, time.Now(), reclaimsFirst, holds
}

// newSession makes a session for a client.
func (cs *clients) newSession(cl *client, agreed channel) *session {
	var id sessionID
	binary.BigEndian.PutUint64(id[:], uint64(cl.id))
	*(*[4]byte)(id[8:]) = cs.maker()
	for used := true; used; _, used = cs.sessions[id] {
		cs.made++
		binary.BigEndian.PutUint16(id[12:], cs.first+uint16(cs.made))
		binary.BigEndian.PutUint16(id[14:], id.check())
	}
	return cs.addSession(id, cl, agreed)
}

func (cs *clients) addSession(id sessionID, cl *client, agreed channel) *session {
	if len(cs.sessions) >= sessionsMax {
		cs.dropSession()
	}
	s := &session{id: id, client: cl, agreed: agreed, slots: make([]slot, agreed.requests), heard: time.Now()}
	cs.sessions[id] = s
	return s
}

// dropSession forgets a session of a machine without an export, or of the client that has most: the one that has been silent for longest.
func (cs *clients) dropSession() {
	has := make(map[*client]int)
	for _, s := range cs.sessions {
		has[s.client]++
	}
	least := slices.MinFunc(slices.Collect(maps.Values(cs.sessions)), func(a, b *session) int {
		return cmp.Or(falseFirst(a.client.served.Load(), b.client.served.Load()), cmp.Compare(has[b.client], has[a.client]), a.heard.Compare(b.heard))
	})
	cs.endSession(least)
}

func (cs *clients) endSession(s *session) {
	delete(cs.sessions, s.id)
	for i := range s.slots {
		cs.setReply(s, &s.slots[i], nil)
	}
}

func decodeSessionID(d *xdr.Decoder) (id sessionID) {
	copy(id[:], d.Fixed(sessionSize))
	return id
}

// check is the checksum at the end of an id.
func (id *sessionID) check() uint16 { return uint16(crc32.ChecksumIEEE(id[:14])) }

// foreign reports whether another front end, or an earlier process of this one, has made an id.
func (cs *clients) foreign(id sessionID) bool {
	own := [4]byte(id[8:12]) == cs.maker() && int(binary.BigEndian.Uint16(id[12:])-cs.first-1) < cs.made // two bytes alone could be chance
	return !own && binary.BigEndian.Uint16(id[14:]) == id.check()
}

// session returns a session; nil if there is none. One that another front end made, or an earlier process of this one, is taken up.
func (cs *clients) session(id sessionID, from caller) *session {
	const frontsMax = 16
	s := cs.sessions[id]
	if s != nil || !cs.foreign(id) {
		return s
	}
	of := clientID(binary.BigEndian.Uint64(id[:]))
	cl, second := cs.byLife[of.life()], false
	switch {
	case cl == nil || !cl.confirmed:
		cl = cs.add(&client{id: of, user: anybody, sequence: 1, confirmed: true, moved: true, reclaims: reclaimsAgain}, from)
	case cl.mounted == from.conn.Local():
		cs.cameBack(cl)
	default: // a second mount of the machine, which says nothing about the first
		second = true
	}
	if maker := front(id[8:10]); !second && !slices.Contains(cl.fronts, maker) && len(cl.fronts) < frontsMax {
		cl.fronts = append(cl.fronts, maker)
	}
	s = cs.addSession(id, cl, channelMax)
	s.takenUp = true
	return s
}

// destroySession is DESTROY_SESSION (RFC 8881 §18.37).
func destroySession(c *compound, d *xdr.Decoder) action {
	id := decodeSessionID(d)
	return func() (status, body) {
		if c.session != nil && c.session.id == id && c.index+1 < c.ops {
			return errNotOnlyOp, nil
		}
		cs := &c.s.clients
		cs.mu.Lock()
		defer cs.mu.Unlock()
		s := cs.sessions[id]
		if s == nil && !cs.foreign(id) {
			return errBadSession, nil
		}
		if s != nil {
			cs.endSession(s)
		}
		return ok, nil
	}
}

// bindConnToSession is BIND_CONN_TO_SESSION (RFC 8881 §18.34). Calls of a session may come by any connection. Those to the client go
// by the last one that was bound for them.
func bindConnToSession(c *compound, d *xdr.Decoder) action {
	const fore, back, foreOrBoth, backOrBoth = 1, 2, 3, 7
	directions := map[uint32]uint32{fore: fore, back: back, foreOrBoth: fore, backOrBoth: back}
	id, asked := decodeSessionID(d), d.Uint32()
	d.Bool()
	return func() (status, body) {
		granted := directions[asked]
		switch {
		case c.ops > 1:
			return errNotOnlyOp, nil // not even with SEQUENCE
		case granted == 0:
			return errInval, nil
		}
		cs := &c.s.clients
		cs.mu.Lock()
		defer cs.mu.Unlock()
		s := cs.session(id, c.caller())
		if s == nil {
			return errBadSession, nil
		}
		if asked != fore && s.back.bind(c.call.Origin.Back()) && asked != back {
			granted = fore | back
		}
		return ok, func(e *xdr.Encoder) {
			e.Fixed(id[:])
			e.Uint32(granted)
			e.Bool(false)
		}
	}
}
