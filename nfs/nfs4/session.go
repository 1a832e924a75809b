package nfs4

import (
	"cmp"
	"encoding/binary"
	"hash/crc32"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"bfsd/fsstate"
	"bfsd/nfs/xdr"
)

const (
	// slotsMax is the most calls of a session in flight.
	slotsMax = 64
	// replyMax is the longest reply, in bytes, that is kept for a repetition.
	replyMax = 2 << 10
	// recordRoom is the room that a call and a reply have beside the data of a READ or WRITE.
	recordRoom = 16 << 10
	// recordMin is the least that a client must be able to send and to receive: a SEQUENCE.
	recordMin = 88
)

// sessionID is the client's id, the process that made the session, its number there, and a checksum. Any front end learns from it whose
// session it is.
type sessionID [sessionSize]byte

type session struct {
	id     sessionID
	client *client
	agreed channel
	slots  []slot
	heard  time.Time
	// persists: the client may rely on it that replies to changes survive a restart. Unknown if another front end made the session.
	persists bool

	waiting atomic.Int32 // calls that wait for a lock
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

// createSession is CREATE_SESSION (RFC 8881 §18.36). There is no back channel, as nothing is ever recalled.
func createSession(c *compound, d *xdr.Decoder) action {
	const (
		persists   = 1 // the results of changes survive a restart
		flagsKnown = 7
	)
	id, sequence, flags := clientID(d.Uint64()), d.Uint32(), d.Uint32()
	var fore, back channel
	fore.decode(d)
	back.decode(d)
	callback := decodeCallback(d)
	return func() (status, body) {
		switch {
		case callback != ok:
			return callback, nil
		case flags&^flagsKnown != 0:
			return errInval, nil
		case min(fore.request, fore.response, back.request, back.response) < recordMin:
			return errTooSmall, nil
		}
		var holds bool
		if c.confirms(id, sequence) {
			var result status
			if holds, result = c.endFormerLives(id.life()); result != ok {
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
		s.persists = flags&persists != 0
		for i := range s.slots {
			s.slots[i].conn = c.call.Origin.Conn
		}
		cl.heard = s.heard
		cl.sequence++
		cl.created = func(e *xdr.Encoder) {
			e.Fixed(s.id[:])
			e.Uint32(sequence)
			e.Uint32(flags & persists)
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

// confirms reports whether a new session will be the client's first in this life.
func (c *compound) confirms(id clientID, sequence uint32) bool {
	c.s.clients.mu.Lock()
	defer c.s.clients.mu.Unlock()
	cl, created, result := c.mayCreate(id, sequence)
	return result == ok && created == nil && !cl.confirmed
}

// confirm ends the other lives of a client. One that holds locks already takes a loss of this front end's memory for a restart.
func (cs *clients) confirm(cl *client, holds bool) {
	for life, other := range cs.byLife {
		if other != cl && life.sameMachine(cl.id.life()) {
			cs.forget(other)
		}
	}
	cl.confirmed, cl.since, cl.reclaims, cl.holds = true, time.Now(), reclaimsFirst, holds
}

// decodeCallback skips the program and the credentials that a server would use to call the client. Those of RPCSEC_GSS name a context of
// the server's, which has none.
func decodeCallback(d *xdr.Decoder) (result status) {
	const none, sys, gss = 0, 1, 6
	d.Uint32()
	for range d.ArrayLen(anyLen, 4) {
		switch d.Uint32() {
		case none:
		case sys:
			d.Uint32()
			d.String(opaqueMax)
			d.Uint64() // user and group
			for range d.ArrayLen(16, 4) {
				d.Uint32()
			}
		case gss:
			d.Uint32()
			d.Opaque(opaqueMax)
			d.Opaque(opaqueMax)
			result = errNoEnt
		default:
			d.Fail(xdr.ErrInvalid)
		}
		if d.Err() != nil {
			break
		}
	}
	return result
}

// newSession makes a session for a client.
func (cs *clients) newSession(cl *client, agreed channel) *session {
	var id sessionID
	binary.BigEndian.PutUint64(id[:], uint64(cl.id))
	copy(id[8:], cs.life[:])
	for used := true; used; _, used = cs.sessions[id] {
		cs.number++
		binary.BigEndian.PutUint16(id[12:], cs.number)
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

// dropSession forgets a session of the client that has most: the one that has been silent for longest.
func (cs *clients) dropSession() {
	has := make(map[*client]int)
	for _, s := range cs.sessions {
		has[s.client]++
	}
	least := slices.MinFunc(slices.Collect(maps.Values(cs.sessions)), func(a, b *session) int {
		return cmp.Or(cmp.Compare(has[b.client], has[a.client]), a.heard.Compare(b.heard))
	})
	delete(cs.sessions, least.id)
}

func decodeSessionID(d *xdr.Decoder) (id sessionID) {
	copy(id[:], d.Fixed(sessionSize))
	return id
}

// check is the checksum at the end of an id.
func (id *sessionID) check() uint16 { return uint16(crc32.ChecksumIEEE(id[:14])) }

// session returns a session; nil if there is none. One that another front end made, or an earlier process of this one, is taken up.
func (cs *clients) session(id sessionID) *session {
	s := cs.sessions[id]
	if s != nil || [4]byte(id[8:12]) == cs.life || binary.BigEndian.Uint16(id[14:]) != id.check() {
		return s
	}
	of := clientID(binary.BigEndian.Uint64(id[:]))
	cl := cs.byLife[of.life()]
	if cl == nil || !cl.confirmed {
		cl = cs.add(&client{id: of, user: anybody, sequence: 1, confirmed: true, reclaims: reclaimsAgain})
	}
	return cs.addSession(id, cl, channelMax)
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
		if cs.session(id) == nil {
			return errBadSession, nil
		}
		delete(cs.sessions, id)
		return ok, nil
	}
}

// bindConnToSession is BIND_CONN_TO_SESSION (RFC 8881 §18.34). Calls of a session may come by any connection, and none go back.
func bindConnToSession(c *compound, d *xdr.Decoder) action {
	directions := map[uint32]uint32{1: 1, 2: 2, 3: 1, 7: 2} // fore, back, fore or both, back or both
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
		if cs.session(id) == nil {
			return errBadSession, nil
		}
		return ok, func(e *xdr.Encoder) {
			e.Fixed(id[:])
			e.Uint32(granted)
			e.Bool(false)
		}
	}
}

// backchannelCtl is BACKCHANNEL_CTL (RFC 8881 §18.33).
func backchannelCtl(_ *compound, d *xdr.Decoder) action {
	result := decodeCallback(d)
	return func() (status, body) { return result, nil }
}
