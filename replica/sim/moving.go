package sim

import (
	"slices"

	"bfsd/replica/pbft"
	"bfsd/replica/wire"
)

// moveFaults is an episode in which the traitors recover, and later other replicas become traitors. Never are more than f faulty at a time.
// The clients live on, and so does all that anybody remembers of the old lies.
func (w *world) moveFaults() {
	old := w.plan.traitors
	if len(old) == 0 {
		return
	}
	w.prompt = false // until their lies have expired, they cost as much as traitors
	for _, id := range old {
		n := w.nodes[id]
		w.stop(n)
		n.traitor = nil
		n.disk = newDisk(&pbft.Doubt{Nonce: n.nonce()}) // its log does not show what was said in its name
		w.plan.traitors = w.plan.traitors[1:]
		w.resume(n)
	}
	w.pass(w.plan.core.ClaimLifetime() * 11 / 10) // some clocks are slow
	w.awaitRecovery()
	for _, id := range old {
		w.nodes[id].trusted = true
		w.check.nodes[id].promises = newPromises()
	}
	w.noteFault()
	w.prompt = true
	for _, i := range w.faultRNG.Perm(w.plan.n) {
		if n := w.nodes[i]; len(w.plan.traitors) < len(old) && !slices.Contains(old, n.id) {
			n.traitor, n.trusted, n.wasTraitor = newTraitor(n), false, true
			w.plan.traitors = append(slices.Clone(w.plan.traitors), wire.ReplicaID(i))
		}
	}
	w.addOperations(2 + w.faultRNG.IntN(8))
	w.awaitResults()
}
