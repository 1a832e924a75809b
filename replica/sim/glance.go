package sim

import (
	"fmt"

	"bfsd/replica/wire"
)

// glances is an episode in which a client answers reads from its copy, as often as it can, while another one changes what
// it reads. The first one may not hear of that, some replicas may lag behind, and the power may fail just afterwards.
func (w *world) glances() {
	reader, writer := w.clients[0], w.clients[len(w.clients)-1]
	if reader.follower == nil || reader == writer || !reader.served || !writer.served {
		return
	}
	defer func() {
		reader.follower.open = false
		w.reconnect()
	}()
	holds := func() bool { return reader.follower.leases.Renew() }
	if w.runUntil(w.now+40*w.plan.term, holds); !holds() {
		return
	}
	key := fmt.Sprintf("k%d", w.faultRNG.IntN(kvKeys))
	reader.sessions[0].wish("g "+key, true)
	w.awaitResults()
	reader.follower.open = true
	reader.follower.glance(key)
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

// glance answers a read from the copy if it can, again and again.
func (f *follower) glance(key string) {
	if !f.open {
		return
	}
	f.peek(key)
	f.u.w.after(f.u.own.Int64N(2*millisecond), func() { f.glance(key) })
}

// peek does so once.
func (f *follower) peek(key string) {
	u, w := f.u, f.u.w
	op := []byte("g " + key)
	if value, ok := f.answer(op); ok {
		w.stats.Followed++
		w.check.accepted(w.check.invoked(Operation{Client: u.id, Op: op, ReadOnly: true}), value, false)
	}
}

// wish makes a program call an operation next.
func (s *session) wish(op string, readOnly bool) {
	s.wished, s.wishedRead = []byte(op), readOnly
	s.goal++
	s.begin()
}
