package sim

import (
	"slices"

	"bfsd/replica/auth"
	"bfsd/replica/internal/invariant"
	"bfsd/replica/pbft"
	"bfsd/replica/wire"
)

// loseVotes is an episode in which batches prepare at up to f replicas. Then the power fails, and
// as many others as may stay down.
func (w *world) loseVotes() {
	if w.plan.volatile {
		return
	}
	others := w.faultRNG.Perm(w.plan.n)[1+w.faultRNG.IntN(w.plan.f):]
	w.runUntil(w.now+second, func() bool { // a replica whose store is in doubt would be one fault more
		return !slices.ContainsFunc(w.nodes, func(n *node) bool { return n.disk.doubt != nil })
	})
	w.noteFault()
	w.prompt = false
	for _, i := range others {
		w.net.deafen(w.nodes[i].keys.self, wire.KindPrepare, wire.KindCommit, wire.KindDecided)
	}
	w.addOperations(2)
	w.pass(w.faultRNG.Int64N(3*(w.plan.delay+w.plan.jitter+w.plan.sync) + 5*millisecond))
	var down []*node
	for _, i := range others {
		if n := w.nodes[i]; w.expendable(n) {
			w.stop(n)
			down = append(down, n)
		}
	}
	for _, n := range w.nodes {
		if n.up {
			w.stop(n)
			n.start()
		}
	}
	w.net.heal()
	w.prompt, w.churned = true, true
	w.awaitResults()
	for _, n := range down {
		n.start()
	}
	w.noteFault()
	w.awaitRecovery()
	w.churned = false
}

// shutDown stops a replica cleanly.
func (w *world) shutDown(n *node) {
	n.driver.Step(pbft.Stopping{})
	n.disk.synced(n.disk.needed)
	w.stop(n)
}

// returnCookie sends a vote's cookie back at any later time, sometimes for another view or without
// all requests.
func (t *traitor) returnCookie(m *wire.Prepare) {
	proposal := t.proposal
	if m.Cookie == (wire.MAC{}) || proposal == nil || proposal.Seq != m.Seq || !t.does(reminding, 2) {
		return
	}
	r := &wire.Remind{Replica: t.n.id, View: m.View + wire.View(t.rng.IntN(8)/7), Seq: m.Seq, Cookie: m.Cookie, Content: proposal.Content()}
	for _, q := range proposal.Requests() {
		if q != nil && t.rng.IntN(8) > 0 {
			r.Bodies = append(r.Bodies, q.Body())
		}
	}
	t.emit(m.Replica.Principal(), wire.Encode(r), t.rng.Int64N(300*millisecond))
}

// remind delivers a REMIND, and checks that it restores only a vote that the replica has cast.
func (n *node) remind(v auth.Verified, m *wire.Remind) {
	before := n.disk.appended
	if n.driver.Receive(v); n.wasTraitor || !n.trusted || n.disk.appended == before {
		return
	}
	cast := func(s statement) bool {
		return s.kind == wire.KindPrepare && s.view == m.View && s.digest == m.Digest()
	}
	if !slices.ContainsFunc(n.w.check.nodes[n.id].promises.votes[m.Seq], cast) {
		n.w.broken(invariant.OwnVotes, "r%d restores a vote for batch %d in view %d that it has never cast", n.id, m.Seq, m.View)
	}
}
