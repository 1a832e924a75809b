package sim

import (
	"fmt"

	"bfsd/replica/wire"
)

// glances is an episode in which a client answers reads from its cache, as often as it can, while another one changes what
// it reads. The first one may be idle, return to an earlier state or not hear of that, some replicas may lag behind,
// and the power may fail just afterwards.
func (w *world) glances() {
	reader, writer := w.clients[0], w.clients[len(w.clients)-1]
	if reader.cache == nil || reader == writer || !reader.served || !writer.served {
		return
	}
	defer func() {
		reader.cache.open = false
		w.reconnect()
	}()
	holds := reader.cache.leased
	if w.runUntil(w.now+40*w.plan.term, holds); !holds() {
		return
	}
	key := fmt.Sprintf("k%d", w.faultRNG.IntN(kvKeys))
	if w.faultRNG.IntN(2) == 0 { // the change races with the read that fills the cache
		writer.sessions[0].wish(fmt.Sprintf("s %s race%d", key, w.now), false)
		w.pass(w.faultRNG.Int64N(2 * millisecond))
	}
	reader.sessions[0].wish("g "+key, true)
	w.awaitResults()
	if w.faultRNG.IntN(3) == 0 { // its leases end, so that the recall must come with the next ones
		w.tracef("c%d is idle", reader.id)
		w.pass(w.plan.term * 6 / 5)
		writer.sessions[0].wish(fmt.Sprintf("s %s idle%d", key, w.now), false)
		w.awaitResults()
	}
	reverts := reader.own.IntN(3) == 0
	if reverts {
		w.revert(reader, key)
	}
	reader.cache.open = true
	reader.cache.glance(key)
	if reverts {
		w.pass(2 * w.plan.term) // for new leases
	}
	if w.faultRNG.IntN(6) == 0 {
		w.outrun(writer.sessions[0])
	}
	w.noteFault()
	if w.faultRNG.IntN(2) == 0 {
		w.net.deafen(w.nodes[w.faultRNG.IntN(w.plan.n)].keys.self, ordering...)
	}
	switch w.faultRNG.IntN(4) {
	case 0:
		w.tracef("c%d hears nothing", reader.id)
		w.net.deafen(reader.keys.self, wire.KindPromise, wire.KindLease, wire.KindReply)
	case 1:
		w.tracef("c%d hears only results", reader.id)
		w.net.deafen(reader.keys.self, wire.KindPromise, wire.KindLease)
	}
	for i := range 2 + w.faultRNG.IntN(5) {
		u := writer
		if w.faultRNG.IntN(3) == 0 {
			u = reader
		}
		s := u.sessions[w.faultRNG.IntN(len(u.sessions))]
		if i == 0 || w.faultRNG.IntN(2) == 0 {
			s.wish(fmt.Sprintf("s %s glance%d", key, w.now), false)
		} else {
			s.wish("g "+key, true)
		}
		w.runUntil(w.now+w.faultRNG.Int64N([]int64{2 * millisecond, 2 * w.plan.term}[w.faultRNG.IntN(2)]), w.idle)
	}
	if w.faultRNG.IntN(2) == 0 {
		w.net.heal()
		w.failPower()
		w.pass(w.plan.term)
	}
}

// outrun cuts a replica off while a program changes so much that the replica must fetch the state.
func (w *world) outrun(s *session) {
	n := w.nodes[w.faultRNG.IntN(w.plan.n)]
	if !w.expendable(n) || n == w.primary() {
		return
	}
	w.noteFault()
	w.net.cutOff(n.id)
	key := w.faultRNG.IntN(kvKeys)
	for i := range 2 * w.plan.core.CheckpointInterval {
		s.wish(fmt.Sprintf("s k%d far%d.%d", key, w.now, i), false)
		w.awaitResults()
	}
	w.reconnect()
	w.pass(w.plan.term / 2) // for a new lease
}

// glance answers a read from the cache if it can, again and again.
func (f *clientCache) glance(key string) {
	if !f.open {
		return
	}
	f.peek(key)
	f.u.w.after(f.u.own.Int64N(2*millisecond), func() { f.glance(key) })
}

// peek does so once.
func (f *clientCache) peek(key string) {
	u, w := f.u, f.u.w
	if u.cache != f {
		return // its process lies in a snapshot, or has ended (revert.go)
	}
	op := []byte("g " + key)
	if value, ok := f.answer(op); ok {
		f.hit()
		w.check.accepted(w.check.invoked(Operation{Client: u.id, Op: op, ReadOnly: true}), value, false)
	}
}

// wish makes a program call an operation next.
func (s *session) wish(op string, readOnly bool) {
	s.wished, s.wishedRead = []byte(op), readOnly
	s.goal++
	s.begin()
}
