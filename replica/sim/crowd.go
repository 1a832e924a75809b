package sim

import (
	"bfsd/replica/auth"
	"bfsd/replica/wire"
)

// crowdSize is the number of faulty clients in a crowded siege.
const crowdSize = 200

// crowdIn lets the faulty clients take turns, so that none of them attracts attention. Each gives the primary a request that convinces no
// backup, and makes up for that just before the backups would refuse the proposal.
func (w *world) crowdIn(turn uint64) {
	s := w.plan.siege
	if s.silent {
		return
	}
	id := wire.ClientID(clientBase + w.plan.clients + int(turn%crowdSize))
	k := &keys{self: clientPrincipal(id), world: w.plan.secret, replicas: w.plan.n, clients: w.plan.core.Clients}
	m := wire.NewRequest(id, 0, turn+1, 0, 0, w.scenario.Rogue(s.rng))
	if err := auth.Authenticate(k, m, w.plan.n); err != nil {
		w.fail("client %d: %v", id, err)
		return
	}
	primary := wire.ReplicaID(w.view() % wire.View(w.plan.n))
	valid := wire.Encode(m)
	for to := range wire.ReplicaID(w.plan.n) {
		if to != primary {
			w.net.send(k.self, replicaPrincipal(to), valid, w.plan.core.RefuseDelay*9/10)
			m.Auth[to][0]++
		}
	}
	w.net.send(k.self, replicaPrincipal(primary), wire.Encode(m), 0)
	w.after(w.plan.core.RefuseDelay, func() { w.crowdIn(turn + 1) })
}
