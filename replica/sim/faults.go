package sim

import (
	"math/rand/v2"
	"slices"

	"bfsd/replica/pbft"
)

// injectFaults injects the machines' faults, one at a time, until the safety phase ends.
func (w *world) injectFaults() {
	w.after(1+w.faultRNG.Int64N(w.plan.faultEvery), func() {
		if w.calm || w.closed {
			return
		}
		w.injectFault()
		w.injectFaults()
	})
}

// injectFault picks a kind of fault; if the plan has switched it off, nothing happens.
func (w *world) injectFault() {
	n := w.nodes[w.faultRNG.IntN(len(w.nodes))]
	switch w.faultRNG.IntN(6) {
	case 0, 1:
		switch {
		case !n.up:
			n.start()
		case w.plan.crashes || w.plan.isForgetful(n.id):
			w.stats.Crashes++
			n.crash()
			if w.plan.isForgetful(n.id) && w.faultRNG.IntN(2) == 0 {
				n.forget()
			}
		}
	case 2:
		if w.plan.powerCuts && w.faultRNG.IntN(3) == 0 {
			w.powerCut()
		}
	case 3:
		if w.plan.pauses && n.up {
			n.paused = w.now + w.faultRNG.Int64N(300*millisecond)
			w.tracef("r%d is stopped until %.3f", n.id, float64(n.paused)/1e9)
		}
	case 4:
		if w.plan.partitions {
			w.tracef("the network parts")
			w.net.partition()
		}
	case 5:
		w.tracef("the network is whole")
		w.net.heal()
		if w.plan.crashes && n.up && w.now >= n.paused { // a crash may end a clean stop at any point
			n.driver.Step(pbft.Stopping{})
			n.flush()
		}
	}
}

// powerCut stops all replicas at once, and restarts them.
func (w *world) powerCut() {
	w.tracef("the power fails")
	for _, n := range w.allNodes() {
		if n.up {
			w.stats.Crashes++
			n.crash()
		}
	}
	w.after(w.faultRNG.Int64N(50*millisecond), func() {
		for _, n := range w.allNodes() {
			n.startIfDown()
		}
	})
}

// flipBit returns a damaged copy.
func flipBit(rng *rand.Rand, b []byte) []byte {
	b = slices.Clone(b)
	b[rng.IntN(len(b))] ^= 1 << rng.IntN(8)
	return b
}
