package sim

import (
	"bytes"

	"bfsd/replica/pbft"
	"bfsd/replica/wire"
)

// The habits here use what is past or foreign: numbers that are decided, replies that are undone, and requests of others.

// remember keeps what a traitor will use later.
func (t *traitor) remember(m wire.Message) {
	switch m := m.(type) {
	case *wire.Request:
		t.heard = append(t.heard[max(0, len(t.heard)-7):], m)
	case *wire.PrePrepare:
		t.proposal = m
	case *wire.Prepare:
		t.returnCookie(m)
	}
}

// relay sends a replica one of the clients' requests again.
func (t *traitor) relay() {
	if len(t.heard) > 0 {
		t.emit(t.someone().Principal(), wire.Encode(t.heard[t.rng.IntN(len(t.heard))]), 0)
	}
}

// reopen proposes an empty batch for a number at or below the start of the traitor's view, and votes for it.
func (t *traitor) reopen(info pbft.Info) {
	nv := t.began
	if nv == nil || nv.View != info.View || nv.Start.Seq == 0 {
		return
	}
	seq := nv.Start.Seq - wire.Seq(t.rng.IntN(t.n.w.plan.core.CheckpointInterval))
	m := wire.NewPrePrepare(nv.View, seq, t.n.id, t.n.service.Propose(t.n.wall()), nil, nil)
	t.sayAll(m)
	t.sayAll(&wire.Prepare{View: nv.View, Seq: seq, Digest: m.BatchDigest(), Replica: t.n.id})
}

// stuff proposes requests by their digests that together are too large for a batch, and sends the bodies after them.
func (t *traitor) stuff(info pbft.Info) {
	p := &t.n.w.plan
	if info.Primary != t.n.id || !info.Active {
		return
	}
	requests := make([]*wire.Request, p.core.BatchRequests)
	for i := range requests {
		requests[i] = wire.NewRequest(t.n.w.plot.victim, 0, t.rng.Uint64N(1<<40), 0, 0, bytes.Repeat([]byte{'x'}, p.core.BatchBytes))
		requests[i].Auth = make([]wire.MAC, p.n)
	}
	to := t.someone()
	t.say(to, wire.NewPrePrepare(info.View, info.High, t.n.id, t.n.service.Propose(t.n.wall()), requests, make([]bool, len(requests))))
	t.emit(to.Principal(), t.sign(wire.NewRequestBody(t.n.id, requests, nil)), p.jitter)
}

// echo makes traitors repeat a correct replica's tentative reply, as it is or as a final one: what that replica has executed may yet be
// undone. A faulty replica can work out such a reply itself.
func (w *world) echo(d departure) {
	m, ok := d.msg.(*wire.Reply)
	if !ok || !m.Tentative {
		return
	}
	for _, id := range w.plan.traitors {
		t := w.nodes[id].traitor
		l, besieges := t.member.(*liar)
		if besieges && l.echoes && w.now < l.ends && !w.plan.siege.silent || t.has[echoing] && !m.ReadOnly {
			lie := *m
			lie.Replica, lie.Tentative = id, !besieges && t.rng.IntN(2) == 0
			t.emit(d.to, t.sign(&lie), 0)
		}
	}
}

// undo is an episode in which a batch prepares and executes at some replicas only, so that a view change may undo it. These then lag
// behind the others for a while, and their clients still have the tentative replies.
func (w *world) undo() {
	early := w.faultRNG.Perm(w.plan.n)[:w.plan.f]
	w.noteFault()
	w.prompt = false
	w.deafenAll(wire.KindPrepare, wire.KindCommit, wire.KindDecided)
	for _, i := range early {
		w.net.deaf[i] &^= 1 << wire.KindPrepare
	}
	before := w.view()
	w.addOperations(1)
	w.runUntil(w.now+w.plan.requestTimeout/4, w.idle)
	for _, i := range early {
		for to := range w.plan.n {
			w.net.cut[i][to] = true // so that the new view begins without their certificates
		}
	}
	w.runUntil(w.now+8*w.plan.core.ViewChangeTimeout, func() bool { return w.view() > before || w.idle() })
	clear(w.net.deaf)
	missed := []wire.Kind{wire.KindPrePrepare, wire.KindPrepare, wire.KindCommit, wire.KindDecided, wire.KindRequest}
	if w.faultRNG.IntN(3) == 0 { // they learn what the new view decides, but not that it has begun
		missed = []wire.Kind{wire.KindViewChange, wire.KindNewView}
		w.net.heal()
	}
	for _, i := range early {
		w.net.deafen(w.nodes[i].keys.self, missed...)
	}
	if w.faultRNG.IntN(2) == 0 { // the clients miss the tentative replies of the new view, and get final ones
		for _, u := range w.clients {
			w.net.deafen(u.keys.self, wire.KindReply)
		}
		w.pass(w.plan.core.ViewChangeTimeout / 2)
		clear(w.net.deaf[w.plan.n:])
	}
	w.runUntil(w.now+4*w.plan.core.ViewChangeTimeout, w.idle)
	w.net.heal()
	w.noteFault()
	w.prompt, w.churned = true, true
	w.awaitRecovery()
	w.churned = false
}
