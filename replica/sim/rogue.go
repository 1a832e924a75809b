package sim

import (
	"math/rand/v2"
	"slices"

	"bfsd/replica/auth"
	"bfsd/replica/wire"
)

// rogue is a faulty client with valid keys. It must not affect other clients.
type rogue struct {
	w       *world
	id      wire.ClientID
	keys    *keys
	rng     *rand.Rand
	number  uint64
	asked   uint64   // promises
	old     [][]byte // frames that it sent
	stopped bool
}

// rogueActs is the number of a rogue's actions. Each member of a crowd acts once, and is gone.
const rogueActs = 60

func newRogue(w *world, id wire.ClientID, seed uint64) *rogue {
	r := &rogue{w: w, id: id, rng: stream(seed, streamClients+uint64(id))}
	r.keys = &keys{self: clientPrincipal(id), world: w.plan.secret, replicas: w.plan.n, clients: w.plan.core.Clients}
	if w.plan.crowd {
		w.after(r.rng.Int64N(w.plan.duration), func() { r.live(1) })
	} else {
		r.live(rogueActs)
	}
	return r
}

func (r *rogue) live(left int) {
	r.w.after(1+r.rng.Int64N(30*millisecond), func() {
		if left > 0 && !r.stopped {
			r.act()
			r.live(left - 1)
		}
	})
}

func (r *rogue) act() {
	if r.w.plan.following && r.rng.IntN(4) == 0 {
		r.follow()
	}
	if r.w.plan.squeezing && r.rng.IntN(2) == 0 {
		r.squeeze()
		return
	}
	kinds := 7
	if r.w.plan.harmless {
		kinds = 1
	}
	switch 6 - r.rng.IntN(kinds) {
	case 0: // MACs that convince some replicas only (the "big MAC" attack)
		r.send(r.request(r.next(), func(int) bool { return r.rng.IntN(2) == 0 }), r.all())
	case 1: // two requests under one number, each to some replicas
		number, side := r.next(), r.some()
		r.send(r.request(number, always), side)
		r.send(r.request(number, always), r.others(side))
	case 2: // replays
		for range 1 + r.rng.IntN(4) {
			if len(r.old) > 0 {
				r.emit(r.old[r.rng.IntN(len(r.old))], r.some())
			}
		}
	case 3: // a flood
		for range 3 + r.rng.IntN(12) {
			r.send(r.request(r.next(), always), r.some())
		}
	case 4: // numbers far ahead and far behind
		number := []uint64{1, r.number + 1000, 1 << 62}[r.rng.IntN(3)]
		if number < 1<<62 {
			r.number = max(r.number, number)
		}
		r.send(r.request(number, always), r.all())
	case 5:
		r.replace(1 + r.rng.IntN(4))
	default: // a valid request
		r.send(r.request(r.next(), always), r.all())
	}
}

// replace gives the backups a large request, and then newer ones in its slot. The primary gets only the first, and late: it has the
// backups' word for a request that they may have dropped.
func (r *rogue) replace(times int) {
	p, slot := &r.w.plan, wire.Slot(r.rng.IntN(r.w.plan.slots))
	primary := wire.ReplicaID(r.w.view() % wire.View(p.n))
	for i := range int64(1 + times) {
		m := wire.NewRequest(r.id, slot, r.next(), 0, 0, slices.Repeat([]byte{'x'}, min(p.core.InlineBytes, 100)+1))
		if err := auth.Authenticate(r.keys, m, p.n); err != nil {
			r.w.fail("rogue %d: %v", r.id, err)
		}
		for to := range wire.ReplicaID(p.n) {
			if to != primary {
				r.w.net.send(r.keys.self, replicaPrincipal(to), wire.Encode(m), i*p.jitter)
			} else if i == 0 {
				r.w.net.send(r.keys.self, replicaPrincipal(to), wire.Encode(m), r.rng.Int64N(int64(2+times)*p.jitter))
			}
		}
	}
}

func (r *rogue) next() uint64 {
	r.number++
	return r.number
}

func always(int) bool { return true }

// request makes a request whose MACs are valid for the replicas that good selects.
func (r *rogue) request(number uint64, good func(replica int) bool) []byte {
	slot := wire.Slot(r.rng.IntN(r.w.plan.slots + 1)) // the last one does not exist
	flags := []wire.Flags{0, 0, wire.FlagReadOnly, wire.FlagFullReply, wire.FlagReadOnly | wire.FlagFullReply}[r.rng.IntN(5)]
	m := wire.NewRequest(r.id, slot, number, flags, wire.ReplicaID(r.rng.IntN(r.w.plan.n+1)), r.w.scenario.Rogue(r.rng))
	if err := auth.Authenticate(r.keys, m, r.w.plan.n); err != nil {
		r.w.fail("rogue %d: %v", r.id, err)
	}
	for i := range m.Auth {
		if !good(i) {
			m.Auth[i][0]++
		}
	}
	return wire.Encode(m)
}

func (r *rogue) send(frame []byte, to []bool) {
	if len(r.old) < 50 {
		r.old = append(r.old, frame)
	}
	r.emit(frame, to)
}

func (r *rogue) emit(frame []byte, to []bool) {
	frame = r.wrap(frame)
	for i, yes := range to {
		if yes {
			r.w.net.send(r.keys.self, replicaPrincipal(wire.ReplicaID(i)), frame, 0)
		}
	}
}

func (r *rogue) all() []bool {
	return slices.Repeat([]bool{true}, r.w.plan.n)
}

func (r *rogue) some() []bool {
	to := make([]bool, r.w.plan.n)
	for i := range to {
		to[i] = r.rng.IntN(2) == 0
	}
	return to
}

func (r *rogue) others(side []bool) []bool {
	to := make([]bool, len(side))
	for i := range to {
		to[i] = !side[i]
	}
	return to
}
