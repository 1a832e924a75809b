package sim

import (
	"math/rand/v2"

	"bfsd/replica/wire"
)

// network decides which messages arrive, when, and how often. Links are authenticated: a sender cannot choose its
// address.
type network struct {
	w    *world
	rng  *rand.Rand
	calm bool  // the faults are over: every message arrives soon
	line int64 // if not 0, every message takes about so long, and none overtakes another unless its sender wants that
	// cut[a][b]: no message gets from endpoint a to endpoint b. Replicas come first, clients after them.
	cut [][]bool
	// last[a][b] is when the last of the frames from a that keep their order arrives at b.
	last [][]int64
	// deaf[b] is the set of message kinds that do not reach endpoint b.
	deaf []uint64
	// wide[a][b], if set, is the delay from endpoint a to endpoint b; there are then no faults.
	wide [][]int64

	verified lastVerified
}

func newNetwork(w *world, rng *rand.Rand) *network {
	nw := &network{w: w, rng: rng, verified: make(lastVerified, w.plan.n)}
	size := w.plan.n + w.plan.clients + w.plan.rogues
	nw.cut, nw.last = make([][]bool, size), make([][]int64, size)
	nw.deaf = make([]uint64, size)
	for i := range nw.cut {
		nw.cut[i], nw.last[i] = make([]bool, size), make([]int64, size)
	}
	return nw
}

func (nw *network) endpoint(p wire.Principal) int {
	if p.Role == wire.RoleReplica || p.ID < clientBase { // a replica's own client is on its machine
		return int(p.ID)
	}
	return nw.w.plan.n + int(p.ID) - clientBase
}

// send sends a frame with an additional delay of extra.
func (nw *network) send(from, to wire.Principal, frame []byte, extra int64) {
	p := &nw.w.plan
	if nw.wide != nil {
		nw.arrive(from, to, frame, extra+nw.wide[nw.endpoint(from)][nw.endpoint(to)], inOrder(frame))
		return
	}
	if nw.line > 0 {
		nw.arrive(from, to, frame, extra+nw.line-20*microsecond+nw.rng.Int64N(40*microsecond), extra == 0 || inOrder(frame))
		return
	}
	lost := nw.cut[nw.endpoint(from)][nw.endpoint(to)] || nw.deaf[nw.endpoint(to)]&(1<<frame[0]) != 0
	if nw.calm && !lost {
		nw.arrive(from, to, frame, extra+50*microsecond+nw.rng.Int64N(millisecond), inOrder(frame))
		return
	}
	if lost || p.loss > 0 && nw.rng.Float64() < p.loss {
		nw.w.tracef("   lost: %v → %v %s", short(from), short(to), traced{frame})
		return
	}
	copies := 1
	if p.twice > 0 && nw.rng.Float64() < p.twice && !inOrder(frame) {
		copies = 2
	}
	for range copies {
		d := extra + 10*microsecond + p.delay + nw.rng.Int64N(p.jitter)
		if p.spike > 0 && nw.rng.Float64() < p.spike {
			d += nw.rng.Int64N(p.spikes)
		}
		nw.arrive(from, to, frame, d, inOrder(frame))
	}
}

// roundTrip is what the links' kernels would measure; 0: unknown.
func (nw *network) roundTrip() int64 {
	if nw.line > 0 {
		return 2 * nw.line
	}
	return 2 * nw.w.plan.delay
}

// arrive delivers a frame after a delay. ordered: not before the last ordered one on this link.
func (nw *network) arrive(from, to wire.Principal, frame []byte, delay int64, ordered bool) {
	at := nw.w.now + delay
	if ordered {
		last := &nw.last[nw.endpoint(from)][nw.endpoint(to)]
		at = max(at, *last)
		*last = at
	}
	nw.w.schedule(event{at: at, from: from, to: to, frame: frame})
}

// inOrder reports whether a frame belongs to a state transfer. These arrive in order and once, as over a real link, because
// package transfer relies on that. The protocol relies on neither, so its messages overtake each other and arrive twice.
func inOrder(frame []byte) bool {
	if len(frame) == 0 {
		return false
	}
	k := wire.Kind(frame[0])
	return k == wire.KindFetch || k == wire.KindData || k == wire.KindMetaData
}

// partition separates the principals into two random groups, or isolates one replica, sometimes in one direction only.
func (nw *network) partition() {
	nw.heal()
	size := len(nw.cut)
	inside := make([]bool, size)
	if nw.rng.IntN(2) == 0 {
		inside[nw.rng.IntN(nw.w.plan.n)] = true
	} else {
		for i := range inside {
			inside[i] = nw.rng.IntN(2) == 0
		}
	}
	oneWay := nw.rng.IntN(4) == 0
	for a := range size {
		for b := range size {
			nw.cut[a][b] = inside[a] && !inside[b] || !oneWay && inside[b] && !inside[a]
		}
	}
}

func (nw *network) cutOff(id wire.ReplicaID) {
	for i := range nw.cut {
		nw.cut[id][i], nw.cut[i][id] = true, true
	}
}

// heal ends partitions and deafness.
func (nw *network) heal() {
	clear(nw.deaf)
	for _, row := range nw.cut {
		clear(row)
	}
}
