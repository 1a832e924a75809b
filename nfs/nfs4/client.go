package nfs4

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"bfsd/fsstate"
	"bfsd/nfs/internal/opcall"
	"bfsd/nfs/rpc"
	"bfsd/nfs/xdr"
)

const (
	// sessionsMax and clientsMax bound what a front end remembers. It forgets machines without an export first, then those that
	// have been silent for longest. They have to introduce themselves again.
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
	life     [4]byte // of this process: begins the stateids that it gives
	front    front
	first    uint16 // the number before that of the first session: random
	made     int    // sessions
	attempt  uint8  // of the last client to introduce itself
	byLife   map[clientLife]*client
	sessions map[sessionID]*session
	opens    opens
	waiters  waiters
	kept     int // bytes of the replies that all sessions keep
}

// front is a checksum of a front end's name.
type front [2]byte

// clientID is the number by which a client goes: a checksum of its name for itself and of the address from which it first said that
// (32 bits), one of the verifier that changes when it restarts (24), and a number that changes when it introduces itself again (8).
// Its sessions carry the number to other addresses and other front ends.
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
	id clientID
	// name is who the client is to the file system: for locks, reservations, renewals and repeated calls. Its Via is the gateway, if that
	// is on the client's own machine: machines made from one image have equal names and addresses there.
	name      fsstate.LockClient
	peer      netip.Addr       // from which it last called
	mounted   string           // the address and port of this front end that it first called
	moved     bool             // that may be another address than the one in id
	served    atomic.Bool      // an export is open to it
	life      [4]byte          // begins the stateids that this record knows
	fronts    []front          // this front end, and those whose sessions it has taken up
	checked   time.Time        // when its locks were compared with the table; zero: they must be
	checking  chan struct{}    // is closed when that has ended; nil: it is not going on
	told      bool             // it has been shown the flags for what it has to recover
	heldBack  time.Duration    // until when writes wait for that; 0: none has had to
	clock     recoveryClock    // for heldBack and openFile.recovered
	foreign   map[lockKey]fate // what is known of the locks whose stateids others have made
	user      uint32           // that introduced it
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

	hasRemoved atomic.Bool // it has used a removed file; false spares each operation a look at its opens
	kept       time.Time   // when its open files were last renewed; zero: they must be
	keeping    bool        // that is going on
}

// reclaims says whether a client may still ask for what it had before what it takes for a restart of the server (RFC 8881 §8.4.2.1).
type reclaims uint8

const (
	reclaimsUnknown  reclaims = iota // it may open files, and may have to reclaim others
	reclaimsFirst                    // it has to say that it has finished before it opens other files
	reclaimsFinished                 // RECLAIM_COMPLETE
	reclaimsAgain                    // as reclaimsUnknown: this front end has taken up its session, and does not know what it has
)

// Each half of clients.life tells a server from the one before it. It begins at random, and counts the servers of one process.
var (
	firstLife = rand.Uint32()
	lives     atomic.Uint32
)

func (cs *clients) init(name string) {
	binary.BigEndian.PutUint32(cs.life[:], firstLife+lives.Add(1<<16|1))
	cs.first = uint16(rand.Uint32())
	binary.BigEndian.PutUint16(cs.front[:], uint16(crc32.ChecksumIEEE([]byte(name))))
	cs.waiters = waiters{all: make(map[waiterKey]*waiter), look: make(chan struct{}, 1)}
	cs.opens.turns = make(map[uint64]chan struct{})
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

		supportsFence = 1 << 2 // from 4.2 on (RFC 7862 §14.1); the reply need not grant it
		useNonPNFS    = 1 << 16
		updatesRecord = 1 << 30
		isConfirmed   = 1 << 31
		flagsKnown    = updatesRecord | 7<<16 | 0x103

		serverMinorID  = 0
		implementation = 0 // entries
	)
	verifier, owner := d.Fixed(verifierSize), d.Opaque(opaqueMax)
	flags, protection := d.Uint32(), d.Enum(protectKeys+1)
	if c.minor >= 2 {
		flags &^= supportsFence
	}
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
		life := lifeOf(opcall.Machine(c.call.Peer), owner, verifier)
		served, earlier := c.hasExport(), c.earlierID(life)
		cs := &c.s.clients
		cs.mu.Lock()
		defer cs.mu.Unlock()
		life = cs.lifeAt(c.call.Peer, life)
		unknown := cs.byLife[life] == nil
		cl, result := cs.introduce(life, c.caller(), c.call.Cred.UID, flags&updatesRecord != 0)
		if result != ok {
			return result, nil
		}
		if unknown && earlier.life() == life {
			cl.id = earlier
		}
		if served {
			cl.served.Store(true)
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

// caller is where a call comes from.
type caller struct {
	peer netip.Addr
	via  string // fsstate.LockClient.Via
	conn rpc.Back
}

func (c *compound) caller() caller {
	from := caller{peer: c.call.Peer, conn: c.call.Origin.Back()}
	if c.s.cfg.Private(c.call.Peer) {
		from.via = c.s.cfg.Via
	}
	return from
}

// lifeAt returns the life of a client that introduces itself from an address. One that has brought its session here from another address
// is known by its verifier, and keeps its name.
func (cs *clients) lifeAt(peer netip.Addr, life clientLife) clientLife {
	if cs.byLife[life] != nil {
		return life
	}
	for l, cl := range cs.byLife {
		if cl.moved && cl.peer == peer && l&(1<<24-1) == life&(1<<24-1) {
			return l
		}
	}
	return life
}

// isFormerLife reports whether a client is, or was, the machine that introduces itself from an address. It is not if it has left that
// address to a namesake, and calls from another.
func (cl *client) isFormerLife(life clientLife, peer netip.Addr) bool {
	own := cl.id.life()
	return own == life || own.sameMachine(life) && (cl.peer == peer || time.Since(cl.heard) > leaseTime)
}

// introduce returns the record of a client that introduces itself. The cases are those of RFC 8881 §18.35.4.
func (cs *clients) introduce(life clientLife, from caller, user uint32, updates bool) (*client, status) {
	var known *client // confirmed, perhaps in an earlier life
	for l, cl := range cs.byLife {
		if cl.confirmed && cl.isFormerLife(life, from.peer) && (known == nil || l == life) {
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
	var replaced clientID
	for l, cl := range cs.byLife {
		if l == life {
			replaced = cl.id
		}
		if cl.isFormerLife(life, from.peer) && (!cl.confirmed || !mine) {
			cs.forget(cl) // case 4
		}
	}
	if mine && same {
		return known, ok // cases 2 and 6
	}
	if cs.attempt++; cs.attempt == uint8(replaced) {
		cs.attempt++
	}
	return cs.add(&client{id: clientID(life)<<8 | clientID(cs.attempt), user: user, sequence: 1}, from), ok // cases 1 and 5
}

// hasState ignores sessions that were taken up: Linux makes a new one when it reclaims, and takes the old one for gone.
func (cs *clients) hasState(cl *client) bool {
	for _, s := range cs.sessions {
		if s.client == cl && !s.takenUp {
			return true
		}
	}
	return len(cl.opens) > 0
}

// add adds a client, in place of another if there are too many.
func (cs *clients) add(cl *client, from caller) *client {
	cl.since, cl.opens = time.Now(), make(map[uint32]*openFile)
	cl.heard, cl.peer, cl.life, cl.fronts = cl.since, from.peer, cs.life, []front{cs.front}
	cl.mounted = from.conn.Local()
	cl.name = fsstate.LockClient{Name: lockClient(cl.id.life()), Via: from.via}
	if len(cs.byLife) >= clientsMax {
		cs.forget(slices.MinFunc(slices.Collect(maps.Values(cs.byLife)), func(a, b *client) int {
			return cmp.Or(falseFirst(a.served.Load(), b.served.Load()), falseFirst(a.confirmed, b.confirmed), a.heard.Compare(b.heard))
		}))
	}
	cs.byLife[cl.id.life()] = cl
	return cl
}

func falseFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}

func (cs *clients) forget(cl *client) {
	delete(cs.byLife, cl.id.life())
	for _, s := range cs.sessions {
		if s.client == cl {
			cs.endSession(s)
		}
	}
	cs.opens.closeAll(cl)
}

// cameBack forgets the opens and locks of a client that has used another front end since, and has it reclaim them.
func (cs *clients) cameBack(cl *client) {
	cs.opens.closeAll(cl)
	for old := cl.life; [2]byte(cl.life[:]) == [2]byte(old[:]); { // every kind of stateid has these bytes
		binary.BigEndian.PutUint32(cl.life[:], firstLife+lives.Add(1<<16|1))
	}
	cl.reclaims, cl.lost = reclaimsAgain, false
	for _, s := range cs.sessions {
		s.takenUp = s.takenUp || s.client == cl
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
	cs := &s.clients
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cl, known := cs.named(name)
	if cl != nil {
		at = cl.heard
	}
	return at, known
}

// named returns the client with a name in the lock table; nil if there is none. valid: the name is that of a client of this version.
func (cs *clients) named(name string) (cl *client, valid bool) {
	var machine, boot clientLife
	if n, _ := fmt.Sscanf(name, lockClientFormat, &machine, &boot); n < 2 {
		return nil, false
	}
	return cs.byLife[machine<<24|boot], true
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

// reclaimComplete is RECLAIM_COMPLETE (RFC 8881 §18.51). Restarts lose no locks, so those that the client has not reclaimed end here.
func reclaimComplete(c *compound, d *xdr.Decoder) action {
	oneFS := d.Bool()
	return func() (status, body) {
		cs, cl := &c.s.clients, c.session.client
		cs.mu.Lock()
		finished := cl.reclaims == reclaimsFinished
		if finished && !oneFS {
			// macOS answers the flag for lost locks by starting over, until a reply has none. The
			// stateids of those locks stay expired.
			cl.lost = false
		}
		cs.mu.Unlock()
		switch {
		case oneFS && !c.current.set:
			return errNoFileHandle, nil
		case !oneFS && finished:
			return errCompleteAlready, nil
		case !oneFS:
			if result := c.releaseUnclaimed(); result != ok {
				return result, nil
			}
		}
		cs.mu.Lock()
		defer cs.mu.Unlock()
		if !oneFS {
			cl.reclaims = reclaimsFinished
		} else if cl.reclaims == reclaimsFirst { // some clients never say more
			cl.reclaims = reclaimsUnknown
		}
		cl.kept = time.Time{} // nobody has renewed the reclaimed files meanwhile
		c.keepOpenFiles()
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
