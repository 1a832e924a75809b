package transport

import (
	"crypto/tls"
	"math/big"
	"net"
	"net/netip"
	"time"
)

// reservation keeps a client's key for the machine that was served while others were refused. A
// clone tries again and again, so it would otherwise be the first to come when the original restarts.
//
// A refused machine gets the key once the owner has been away for as long as both have run together,
// within reservedMin and reservedMax. So a gateway that has moved waits briefly, or not at all if it
// was never refused. Machines with one address cannot be told apart. peer.rivals guards it.
type reservation struct {
	owner   netip.Addr
	process *big.Int  // the serial number of the owner's last process, which may change its address
	seen    time.Time // the owner's last sign of life
	refused map[netip.Addr]refusals
}

// refusals are the times of a machine's first and last refusal beside the running owner.
type refusals struct{ first, last time.Time }

const (
	reservedMin = 30 * time.Second
	reservedMax = 10 * time.Minute // a server reboots in less
	// steadyAfter is how long a link must last to prolong a reservation. A process that f+1 replicas
	// refuse ends sooner, so replicas that have reserved a key for different machines come to agree.
	steadyAfter = 5 * time.Second
	// refusedMax bounds the machines that a reservation remembers.
	refusedMax = 64
)

// machineOf returns the other side's address. Unlike hostOf, it tells IPv6 neighbours apart.
func machineOf(conn *tls.Conn) netip.Addr {
	remote, _ := conn.RemoteAddr().(*net.TCPAddr) // nil gives the zero address
	return remote.AddrPort().Addr().Unmap()
}

// add records a refusal in favour of a process that is alive.
func (r *reservation) add(kept, refused *tls.Conn) {
	if r.refused == nil || len(r.refused) >= refusedMax {
		r.refused = make(map[netip.Addr]refusals)
	}
	r.refused[machineOf(refused)] = refusals{time.Now(), time.Now()}
	r.prolong(kept)
}

func (r *reservation) prolong(owner *tls.Conn) {
	r.owner, r.process, r.seen = machineOf(owner), serialOf(owner), time.Now()
	delete(r.refused, r.owner)
}

// owns reports whether a connection comes from the owner's machine or process.
func (r *reservation) owns(conn *tls.Conn) bool {
	if len(r.refused) == 0 || serialOf(conn).Cmp(noSerial) == 0 {
		return false
	}
	return machineOf(conn) == r.owner || serialOf(conn).Cmp(r.process) == 0
}

// excludes reports whether a connection comes from a machine that must leave the key to its owner.
// current may be nil.
func (r *reservation) excludes(conn *tls.Conn, current *link) bool {
	tried, refused := r.refused[machineOf(conn)]
	if !refused || r.owns(conn) {
		return false
	}
	if current != nil && r.owns(current.conn) {
		r.refused[machineOf(conn)] = refusals{tried.first, time.Now()}
		return true
	}
	if time.Since(r.seen) < min(max(tried.last.Sub(tried.first), reservedMin), reservedMax) {
		return true
	}
	delete(r.refused, machineOf(conn))
	return false
}

// linkEnded notes from when on the owner of a reservation is away.
func (p *peer) linkEnded(l *link, lasted time.Duration) {
	p.rivals.Lock()
	defer p.rivals.Unlock()
	if lasted >= steadyAfter && p.reserved.owns(l.conn) {
		p.reserved.prolong(l.conn)
	}
}
