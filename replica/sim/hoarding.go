package sim

import (
	"bytes"

	"bfsd/replica/auth"
	"bfsd/replica/wire"
)

// hoard is a faulty client's large requests, as many as a replica may have to keep, with MACs that convince only one replica. Then the
// client is gone for good.
type hoard struct {
	t       *traitor // asks the victim what it still has
	victim  wire.ReplicaID
	digests []wire.Digest
	held    map[wire.Digest]int // their sizes, of those that the victim still has
}

const (
	hoardSlots = 64
	hoardEvery = 4 * millisecond // a request
	// hoardMax is how many bytes of requests a replica may keep for a client that is gone. docs/limits.md promises 400 MB for everything
	// but files.
	hoardMax = 100 << 20
)

// hoard gives a correct replica the requests.
func (w *world) hoard() {
	s := w.plan.siege
	h := &hoard{t: w.nodes[w.plan.traitors[0]].traitor, held: make(map[wire.Digest]int)}
	for h.victim = wire.ReplicaID(s.rng.IntN(w.plan.n)); !w.nodes[h.victim].trusted; {
		h.victim = (h.victim + 1) % wire.ReplicaID(w.plan.n)
	}
	s.hoard, h.t.member = h, h
	for slot := range wire.Slot(hoardSlots) {
		w.after(int64(slot)*hoardEvery, func() {
			h.fill(slot, 'a')
			h.fill(slot, 'b') // with the same number
		})
	}
}

// fill sends the victim a request.
func (h *hoard) fill(slot wire.Slot, content byte) {
	c := h.t.n.w.faultyClient(0)
	m := wire.NewRequest(c.id, slot, 1, 0, 0, bytes.Repeat([]byte{content}, 1<<20))
	h.digests = append(h.digests, m.Digest())
	c.sendTo(1<<h.victim, c.convincing(m, 1<<h.victim), 0)
}

// judge fails the run if the victim still has most of the requests.
func (h *hoard) judge() {
	w := h.t.n.w
	w.pass(20 * second)
	for _, d := range h.digests { // one at a time, because an answer has one large request at most
		h.t.say(h.victim, &wire.FetchRequest{Replica: h.t.n.id, Digests: []wire.Digest{d}})
		w.pass(w.plan.core.StatusInterval / 16) // replicas answer a peer with so many bytes in that time, and no more
	}
	held := 0
	for _, size := range h.held {
		held += size
	}
	if held > hoardMax {
		w.fail("r%d still holds %d MiB of requests of a client that has been gone for 20 s, want %d at most", h.victim, held>>20, hoardMax>>20)
	}
}

func (h *hoard) hears(v auth.Verified) bool {
	if m, ok := v.Message().(*wire.RequestBody); ok && m.Replica == h.victim {
		for _, r := range m.Requests() {
			h.held[r.Digest()] = r.Size()
		}
	}
	return true
}

func (h *hoard) sends(d departure) { h.t.emit(d.to, d.frame, 0) }
