package nfs4

import (
	"crypto/rand"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"sync"
	"time"

	"bfsd/fsstate"
	"bfsd/nfs/internal/opcall"
	"bfsd/nfs/xdr"
)

const (
	// sessionsMax and clientsMax bound what a front end remembers. It forgets those first that have been silent for longest. They have to
	// introduce themselves again.
	sessionsMax = 1024
	clientsMax  = 1024
	// leaseTime is how often a client has to call. Only its opens end with it, if others want the files: see package fsstate for when locks
	// give way.
	leaseTime = time.Duration(fsstate.LockLease)
	// anybody is the user of a client that introduced itself to another front end.
	anybody = 1<<32 - 1
)

// clients holds what this front end knows of its clients. It may lose all of that.
type clients struct {
	mu       sync.Mutex
	life     [4]byte // of this process: begins the numbers that it gives
	number   uint16  // of the last session
	attempt  uint8   // of the last client to introduce itself
	byLife   map[clientLife]*client
	sessions map[sessionID]*session
	opens    opens
}

// clientID is the number by which a client goes: a checksum of its machine's address and its name for itself (32 bits), one of the
// verifier that changes when it restarts (24), and a number that changes when it introduces itself again (8).
type clientID uint64

// clientLife is a clientID without the last part. All front ends have the same for a client. Machines with one name coexist if their
// addresses differ.
type clientLife uint64

func (id clientID) life() clientLife { return clientLife(id >> 8) }

func (l clientLife) sameMachine(o clientLife) bool { return l>>24 == o>>24 }

func lifeOf(machine string, owner, verifier []byte) clientLife {
	name := crc32.ChecksumIEEE(append([]byte(machine+"\x00"), owner...))
	return clientLife(name)<<24 | clientLife(crc32.ChecksumIEEE(append(slices.Clone(verifier), owner...))>>8)
}

// client is a life of a client machine, from one restart to the next.
type client struct {
	id        clientID
	user      uint32 // that introduced it
	confirmed bool
	since     time.Time // when it introduced itself, or was confirmed
	heard     time.Time
	silent    bool // CheckLeases has been called since its lease is over
	lost      bool // it has lost its locks, and has not tested what it has since
	reclaims  reclaims
	holds     bool                 // it had locks when it was confirmed
	sequence  uint32               // of the next CREATE_SESSION
	created   body                 // the reply to the last one
	opens     map[uint32]*openFile // by number
}

// reclaims says whether a client may still ask for what it had before what it takes for a restart of the server (RFC 8881 §8.4.2.1).
type reclaims uint8

const (
	reclaimsUnknown  reclaims = iota // it may open files, and may have to reclaim others
	reclaimsFirst                    // it has to say that it has finished before it opens other files
	reclaimsFinished                 // RECLAIM_COMPLETE
	reclaimsAgain                    // as reclaimsUnknown: this front end has taken up its session, and does not know what it has
)

func (cs *clients) init() {
	_, _ = rand.Read(cs.life[:]) // never fails
	cs.byLife, cs.sessions = make(map[clientLife]*client), make(map[sessionID]*session)
	cs.opens.byFile = make(map[uint64][]*openFile)
}

// find returns a client; nil if the id is none, or no longer valid.
func (cs *clients) find(id clientID) *client {
	cl := cs.byLife[id.life()]
	if cl == nil || cl.id != id || !cl.confirmed && time.Since(cl.since) > leaseTime {
		return nil
	}
	return cl
}

// exchangeID is EXCHANGE_ID (RFC 8881 §18.35).
func exchangeID(c *compound, d *xdr.Decoder) action {
	const (
		protectNone, protectKeys = 0, 2

		useNonPNFS    = 1 << 16
		updatesRecord = 1 << 30
		isConfirmed   = 1 << 31
		flagsKnown    = updatesRecord | 7<<16 | 0x103

		serverMinorID  = 0
		implementation = 0 // entries
	)
	verifier, owner := d.Fixed(verifierSize), d.Opaque(opaqueMax)
	flags, protection := d.Uint32(), d.Enum(protectKeys+1)
	if protection != protectNone {
		d.Rest() // keys for a protection that AUTH_SYS does not have
	} else if d.ArrayLen(1, 4) == 1 {
		d.String(opaqueMax)
		d.String(opaqueMax)
		d.Uint64()
		d.Uint32()
	}
	return func() (status, body) {
		switch {
		case protection == protectKeys:
			return errEncrAlgUnsupp, nil
		case protection != protectNone, flags&^flagsKnown != 0:
			return errInval, nil
		}
		cs := &c.s.clients
		cs.mu.Lock()
		defer cs.mu.Unlock()
		cl, result := cs.introduce(lifeOf(opcall.Machine(c.call.Peer), owner, verifier), c.call.Cred.UID, flags&updatesRecord != 0)
		if result != ok {
			return result, nil
		}
		about := uint32(useNonPNFS)
		if cl.confirmed {
			about |= isConfirmed
		}
		id, sequence := cl.id, cl.sequence
		return ok, func(e *xdr.Encoder) {
			e.Uint64(uint64(id))
			e.Uint32(sequence)
			e.Uint32(about)
			e.Uint32(protectNone)
			e.Uint64(serverMinorID)
			e.Opaque(append(c.s.cfg.Cluster[:], c.s.cfg.Front...)) // Linux sends calls to any server that says the same
			e.Opaque(c.s.cfg.Cluster[:])
			e.Uint32(implementation)
		}
	}
}

// introduce returns the record of a client that introduces itself. The cases are those of RFC 8881 §18.35.4.
func (cs *clients) introduce(life clientLife, user uint32, updates bool) (*client, status) {
	var known *client // confirmed, perhaps in an earlier life
	for l, cl := range cs.byLife {
		if cl.confirmed && l.sameMachine(life) && (known == nil || l == life) {
			known = cl
		}
	}
	mine := known != nil && (known.user == user || known.user == anybody)
	same := known != nil && known.id.life() == life
	switch {
	case updates && known == nil:
		return nil, errNoEnt // case 7
	case updates && !mine:
		return nil, errPerm // case 9
	case updates && !same:
		return nil, errNotSame // case 8
	case known != nil && !mine && cs.hasState(known) && time.Since(known.heard) <= leaseTime:
		return nil, errClientIDInUse // case 3
	}
	for l, cl := range cs.byLife {
		if l.sameMachine(life) && (!cl.confirmed || !mine) {
			cs.forget(cl) // case 4
		}
	}
	if mine && same {
		return known, ok // cases 2 and 6
	}
	cs.attempt++
	return cs.add(&client{id: clientID(life)<<8 | clientID(cs.attempt), user: user, sequence: 1}), ok // cases 1 and 5
}

func (cs *clients) hasState(cl *client) bool {
	for _, s := range cs.sessions {
		if s.client == cl {
			return true
		}
	}
	return len(cl.opens) > 0
}

// add adds a client, in place of another if there are too many.
func (cs *clients) add(cl *client) *client {
	cl.since, cl.opens = time.Now(), make(map[uint32]*openFile)
	cl.heard = cl.since
	if len(cs.byLife) >= clientsMax {
		cs.forget(slices.MinFunc(slices.Collect(maps.Values(cs.byLife)), func(a, b *client) int {
			switch {
			case a.confirmed == b.confirmed:
				return a.heard.Compare(b.heard)
			case a.confirmed:
				return 1
			}
			return -1
		}))
	}
	cs.byLife[cl.id.life()] = cl
	return cl
}

func (cs *clients) forget(cl *client) {
	delete(cs.byLife, cl.id.life())
	maps.DeleteFunc(cs.sessions, func(_ sessionID, s *session) bool { return s.client == cl })
	for _, f := range cl.opens {
		cs.opens.close(f)
	}
}

// fallsSilent reports whether the lease of a client that has files open is over, and nobody has been told that.
func (cs *clients) fallsSilent() (news bool) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for _, cl := range cs.byLife {
		if len(cl.opens) > 0 && !cl.silent && time.Since(cl.heard) > leaseTime {
			cl.silent, news = true, true
		}
	}
	return news
}

// Heard returns when a client last called, by its name in the lock table. known: it is a client of this version.
func (s *Server) Heard(name string) (at time.Time, known bool) {
	var machine, boot clientLife
	if n, _ := fmt.Sscanf(name, lockClientFormat, &machine, &boot); n < 2 {
		return at, false
	}
	cs := &s.clients
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if cl := cs.byLife[machine<<24|boot]; cl != nil {
		at = cl.heard
	}
	return at, true
}

// setSSV is SET_SSV (RFC 8881 §18.47), which is for clients that EXCHANGE_ID has given protection by keys. None has that.
func setSSV(_ *compound, d *xdr.Decoder) action {
	d.Opaque(anyLen)
	d.Opaque(anyLen)
	return func() (status, body) { return errInval, nil }
}

// destroyClientID is DESTROY_CLIENTID (RFC 8881 §18.50).
func destroyClientID(c *compound, d *xdr.Decoder) action {
	id := clientID(d.Uint64())
	return func() (status, body) {
		cs := &c.s.clients
		cs.mu.Lock()
		defer cs.mu.Unlock()
		cl := cs.find(id)
		switch {
		case cl == nil:
			return errStaleClientID, nil
		case cs.hasState(cl):
			return errClientIDBusy, nil
		}
		cs.forget(cl)
		return ok, nil
	}
}

// reclaimComplete is RECLAIM_COMPLETE (RFC 8881 §18.51). Restarts lose nothing, so there is nothing to reclaim.
func reclaimComplete(c *compound, d *xdr.Decoder) action {
	oneFS := d.Bool()
	return func() (status, body) {
		cs := &c.s.clients
		cs.mu.Lock()
		defer cs.mu.Unlock()
		cl := c.session.client
		switch {
		case oneFS && !c.current.set:
			return errNoFileHandle, nil
		case !oneFS && cl.reclaims == reclaimsFinished:
			return errCompleteAlready, nil
		case !oneFS:
			cl.reclaims = reclaimsFinished
		case cl.reclaims == reclaimsFirst: // some clients never say more
			cl.reclaims = reclaimsUnknown
		}
		c.keeps = true
		return ok, nil
	}
}

// mayClaim says whether the client may open or lock a file now, given what it has said of reclaiming.
func (c *compound) mayClaim(reclaims bool) status {
	c.s.clients.mu.Lock()
	defer c.s.clients.mu.Unlock()
	cl := c.session.client
	switch {
	case reclaims && (cl.reclaims == reclaimsFinished || cl.reclaims == reclaimsFirst && !cl.holds):
		return errNoGrace
	case !reclaims && cl.reclaims == reclaimsFirst && time.Since(cl.since) < leaseTime: // some clients never say that they have finished
		return errGrace
	}
	return ok
}
