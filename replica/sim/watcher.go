package sim

import (
	"fmt"
	"math/rand/v2"

	"bfsd/replica/wire"
)

// watcher is a faulty client that earns its leases with RENEW and watches every key. Then it
// acknowledges recalls late, in part, or never.
type watcher struct {
	faultyClient
	rng  *rand.Rand
	next func() uint64 // the number of its next request

	late   int64 // how long it waits with an answer; 0: it gives none
	partly bool  // it does not acknowledge the last recall

	asked  uint64   // the number of its last RENEW
	leased uint64   // the replicas that have given it a lease since it last let go
	tables []uint64 // by replica
}

func newWatcher(c faultyClient, rng *rand.Rand, next func() uint64) *watcher {
	w := c.w
	v := &watcher{faultyClient: c, rng: rng, next: next, tables: make([]uint64, w.plan.n)}
	if rng.IntN(3) > 0 {
		v.late, v.partly = w.plan.term/5>>rng.IntN(8), rng.IntN(3) == 0
	}
	if w.watchers == nil {
		w.watchers = make(map[wire.ClientID]*watcher)
	}
	w.watchers[c.id] = v
	return v
}

// renew asks all replicas for a lease.
func (v *watcher) renew() {
	v.asked++
	for id, table := range v.tables {
		v.sendTo(1<<id, wire.Encode(&wire.Renew{Client: v.id, Life: 1, Number: v.asked, Table: table}), 0)
	}
}

// watchedKeys is the number of keys that correct clients change.
const watchedKeys = kvKeys + len(tokenPlaces)

// watch reads one of these after a delay.
func (v *watcher) watch(i int, delay int64) {
	op := fmt.Appendf(nil, "g k%d", i)
	if i >= kvKeys {
		op = []byte("g " + tokenPlaces[i-kvKeys])
	}
	v.sendTo(allReplicas, v.convincing(wire.NewRequest(v.id, 0, v.next(), wire.FlagReadOnly, 0, op), allReplicas), delay)
}

func (v *watcher) arrive(from wire.Principal, frame []byte) {
	sender := uint64(1) << from.ID
	m, _ := wire.Decode(frame) // traitors send garbage
	switch m := m.(type) {
	case *wire.Promise:
		letGo := &wire.Follow{Client: v.id, Life: 1, LetGo: m.Number}
		switch {
		case !m.Recall:
			v.leased |= sender
		case v.leased&sender == 0: // a trial
			v.sendTo(sender, wire.Encode(letGo), 0)
		case v.late > 0:
			v.sendTo(sender, wire.Encode(letGo), v.late)
		case v.rng.IntN(32) == 0: // recalls are repeated, so the lease is probably over
			v.leased &^= sender
		}
	case *wire.Lease:
		v.tables[from.ID] = m.Table
		if m.Number > 0 {
			v.leased |= sender
			v.w.stats.cached[clingingLease]++
		}
		v.acknowledge(sender, m)
	}
}

func (v *watcher) acknowledge(to uint64, m *wire.Lease) {
	if v.late == 0 || len(m.Objects) == 0 {
		return
	}
	applied := m.Recalls
	if v.partly {
		applied--
	}
	v.sendTo(to, wire.Encode(&wire.Renew{Client: v.id, Life: 1, Table: m.Table, Applied: applied}), v.late)
}
