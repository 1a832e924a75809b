package sim

import (
	"math/rand/v2"
	"slices"

	"bfsd/replica/wire"
)

// rogue is a faulty client with valid keys. It must not affect other clients.
type rogue struct {
	faultyClient
	rng     *rand.Rand
	number  uint64
	asked   uint64   // leases
	watcher *watcher // nil: it asks with FOLLOW
	old     [][]byte // frames that it sent
	stopped bool
}

// rogueActs is the number of a rogue's actions. Each member of a crowd acts once, and is gone.
const rogueActs = 60

func newRogue(w *world, index int, seed uint64) *rogue {
	r := &rogue{faultyClient: w.faultyClient(index)}
	r.rng = stream(seed, streamClients+uint64(r.id))
	// Only in a storm do calls have no bound that several leases in a row would break.
	storm := len(w.plan.episodes) == 0 && !w.plan.harmless && !w.plan.crowd
	if storm && w.plan.caching && w.scenario.Cached && r.rng.IntN(3) > 0 {
		r.watcher = newWatcher(r.faultyClient, r.rng, r.next)
	}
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
	if r.watcher != nil {
		r.watcher.renew()
		r.watcher.watch(r.rng.IntN(watchedKeys), 0)
	} else if r.w.plan.caching && r.rng.IntN(4) == 0 {
		r.asked++
		r.askLeases(r.asked, 0, 0) // it never lets go, so others wait until the leases end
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
		r.send(r.convincing(r.request(r.next()), r.some()), allReplicas)
	case 1: // two requests under one number, each to some replicas
		number, side := r.next(), r.some()
		r.send(r.valid(number), side)
		r.send(r.valid(number), ^side)
	case 2: // replays
		for range 1 + r.rng.IntN(4) {
			if len(r.old) > 0 {
				r.emit(r.old[r.rng.IntN(len(r.old))], r.some())
			}
		}
	case 3: // a flood
		for range 3 + r.rng.IntN(12) {
			r.send(r.valid(r.next()), r.some())
		}
	case 4: // numbers far ahead and far behind
		number := []uint64{1, r.number + 1000, 1 << 62}[r.rng.IntN(3)]
		if number < 1<<62 {
			r.number = max(r.number, number)
		}
		r.send(r.valid(number), allReplicas)
	case 5:
		r.replace(1 + r.rng.IntN(4))
	default: // a valid request
		r.send(r.valid(r.next()), allReplicas)
	}
}

// replace gives the backups a large request, and then newer ones in its slot. The primary gets only the first, and late: it has the
// backups' word for a request that they may have dropped.
func (r *rogue) replace(times int) {
	p, slot := &r.w.plan, wire.Slot(r.rng.IntN(r.w.plan.slots))
	primary := p.primaryOf(r.w.view())
	for i := range int64(1 + times) {
		m := wire.NewRequest(r.id, slot, r.next(), 0, 0, slices.Repeat([]byte{'x'}, min(p.core.InlineBytes, 100)+1))
		frame := r.convincing(m, allReplicas)
		for to := range wire.ReplicaID(p.n) {
			if to != primary {
				r.sendTo(1<<to, frame, i*p.jitter)
			} else if i == 0 {
				r.sendTo(1<<to, frame, r.rng.Int64N(int64(2+times)*p.jitter))
			}
		}
	}
}

func (r *rogue) next() uint64 {
	r.number++
	return r.number
}

// request draws a request without MACs.
func (r *rogue) request(number uint64) *wire.Request {
	slot := wire.Slot(r.rng.IntN(r.w.plan.slots + 1)) // the last one does not exist
	flags := []wire.Flags{0, 0, wire.FlagReadOnly, wire.FlagFullReply, wire.FlagReadOnly | wire.FlagFullReply}[r.rng.IntN(5)]
	replier, op := wire.ReplicaID(r.rng.IntN(r.w.plan.n+1)), r.w.scenario.Rogue(r.rng)
	if r.w.plan.chaining && r.rng.IntN(2) == 0 {
		op = r.orphan()
	}
	return wire.NewRequest(r.id, slot, number, flags, replier, op)
}

func (r *rogue) valid(number uint64) []byte { return r.convincing(r.request(number), allReplicas) }

func (r *rogue) send(frame []byte, to uint64) {
	if len(r.old) < 50 {
		r.old = append(r.old, frame)
	}
	r.emit(frame, to)
}

func (r *rogue) emit(frame []byte, to uint64) { r.sendTo(to, r.wrap(frame), 0) }

func (r *rogue) some() uint64 {
	return r.w.setOf(func(*node) bool { return r.rng.IntN(2) == 0 })
}
