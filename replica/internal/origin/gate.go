package origin

import (
	"math/bits"
	"sync/atomic"

	"bfsd/replica/wire"
)

// Links is what a Gate needs of a transport.Transport.
type Links interface {
	Speaks(wire.Principal) int
	Greet(frame []byte)
}

// Gate stands between the links of one epoch and the replica. ORIGIN is the first frame of a link,
// so the gate has judged a peer before anything else of it arrives.
type Gate struct {
	keeper *Keeper
	links  Links
	f      int

	// Sets of replicas, written under keeper.mu.
	foreign atomic.Uint64 // their claims conflict with the own origin
	blank   atomic.Uint64 // they claimed to know nothing when the own origin was Shared already

	// Guarded by keeper.mu.
	claims []Origin // the latest of each replica
	heard  uint64   // the replicas that have made one, or whose release makes none
	met    chan struct{}
}

// NewGate makes the gate for links that have not started, in a group of n replicas. The links of
// the gate before must be closed.
func (k *Keeper) NewGate(links Links, n int) *Gate {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.gate = &Gate{keeper: k, links: links, f: (n - 1) / 3, claims: make([]Origin, n), met: make(chan struct{})}
	k.gate.greet()
	return k.gate
}

// greet needs keeper.mu.
func (g *Gate) greet() {
	o := g.keeper.stored
	g.links.Greet(wire.Encode(&wire.Origin{Time: uint64(o.Time), Exact: o.exact()}))
}

// Met returns a channel that is closed once f+1 other replicas have shown no other origin. Those whose
// protocol version has no ORIGIN count only through Up.
func (g *Gate) Met() <-chan struct{} { return g.met }

// Up is for transport.Config.
func (g *Gate) Up(p wire.Principal) {
	if p.Role == wire.RoleReplica && g.links.Speaks(p) > 0 && !g.tells(p) {
		g.hear(p.ID, Origin{})
	}
}

// tells reports whether a replica has a link that carries ORIGIN.
func (g *Gate) tells(p wire.Principal) bool {
	return g.links.Speaks(p) >= wire.OriginSince
}

// Admit reports whether the replica may act on a frame. It takes each ORIGIN for itself.
func (g *Gate) Admit(from wire.Principal, frame []byte) bool {
	if from.Role != wire.RoleReplica || len(frame) == 0 {
		return true
	}
	kind, peer := wire.Kind(frame[0]), uint64(1)<<from.ID
	switch {
	case kind == wire.KindOrigin:
		m, err := wire.Decode(frame)
		if err != nil {
			return true // it is refused like any invalid message
		}
		g.hear(from.ID, claimOf(m.(*wire.Origin)))
		return false
	case g.foreign.Load()&peer != 0:
		return false
	case g.blank.Load()&peer != 0:
		// The answers show a checkpoint, which keeps replicas on empty disks from beginning anew.
		return kind == wire.KindStatus || kind == wire.KindQueryStable
	}
	return true
}

func claimOf(m *wire.Origin) Origin {
	if m.Exact {
		return New(int64(m.Time), Exact)
	}
	return New(int64(m.Time), AtLatest)
}

func (g *Gate) hear(id uint32, claim Origin) {
	k := g.keeper
	k.mu.Lock()
	defer k.mu.Unlock()
	peer := uint64(1) << id
	g.claims[id] = claim
	g.heard |= peer
	k.note(int(id), claim)
	// A peer of this history will soon learn the origin from f+1 others. One that does not may be
	// beginning another history, and its first votes would replace those in this replica's log.
	if !claim.Known() && k.own.Certainty == Shared && g.tells(replica(id)) {
		g.blank.Or(peer)
	} else {
		defer g.blank.And(^peer) // not before it counts as foreign
	}
	g.judge()
}

// judge evaluates the claims. It needs keeper.mu.
func (g *Gate) judge() {
	k := g.keeper
	agreeing, _ := g.split()
	k.learn(k.own.refined(agreeing, g.f))
	_, conflicting := g.split()
	var foreign uint64
	for id, claim := range g.claims {
		if claim.conflicts(k.own) {
			foreign |= 1 << id
		}
	}
	g.foreign.Store(foreign)
	if len(conflicting) > g.f {
		k.stop(&ConflictError{Own: k.own, Theirs: g.claims[conflicting[0]], Replicas: conflicting})
		return
	}
	for _, id := range conflicting {
		k.note(int(id), g.claims[id])
	}
	select {
	case <-g.met:
	default:
		if bits.OnesCount64(g.heard&^foreign&^g.blank.Load()) > g.f {
			close(g.met)
		}
	}
}

// split returns the claims that fit the own origin, and the replicas that have made others. A claim
// counts only while its replica is linked, so that lies of different months do not add up.
func (g *Gate) split() (agreeing []Origin, conflicting []wire.ReplicaID) {
	for id, claim := range g.claims {
		switch {
		case !claim.Known() || !g.tells(replica(uint32(id))):
		case claim.conflicts(g.keeper.own):
			conflicting = append(conflicting, wire.ReplicaID(id))
		default:
			agreeing = append(agreeing, claim)
		}
	}
	return agreeing, conflicting
}

func replica(id uint32) wire.Principal { return wire.Principal{Role: wire.RoleReplica, ID: id} }
