package pbft

import (
	"fmt"
	"slices"
	"testing"

	"bfsd/internal/test/tier"
	"bfsd/replica/auth/authtest"
	"bfsd/replica/wire"
)

// term is how long large requests wait in all before a view of a new cluster ends.
const term = 4800 * millisecond

// bulkWriter makes large requests for one client.
type bulkWriter struct {
	*cluster
	client wire.ClientID
	number uint64
}

func newBulkWriter(t *testing.T) *bulkWriter {
	w := &bulkWriter{cluster: shipped(t, 1), client: alice}
	for range 20 { // the tolerance adapts to the network
		w.write()
	}
	return w
}

// make returns a request that is no copy of an earlier one. text begins its operation.
func (w *bulkWriter) make(slot wire.Slot, text string) *wire.Request {
	w.number++
	return w.keys.Request(w.client, slot, w.number, 0, 1, append([]byte(text), make([]byte, 17<<10)...))
}

func (w *bulkWriter) await(requests ...*wire.Request) {
	w.runUntil(func() bool {
		return !slices.ContainsFunc(requests, func(r *wire.Request) bool {
			_, ok := w.accepted(r.Client, r.Slot, r.Number)
			return !ok
		})
	})
	w.replies = nil
}

func (w *bulkWriter) write() {
	r := w.make(0, "")
	w.request(r, w.all()...)
	w.await(r)
}

func (w *bulkWriter) handTo(to wire.ReplicaID, m *wire.Carry) {
	w.post(envelope{from: authtest.Client(w.client), to: authtest.Replica(to), frame: wire.Encode(m), msg: m})
}

// firstView repeats a step until the first view ends, for a time at most. It returns how long that
// has taken.
func (w *bulkWriter) firstView(most int64, step func()) int64 {
	began := w.now
	for w.nodes[1].core.view == 0 && w.now-began < most {
		step()
	}
	return w.now - began
}

func (c *cluster) firstPrimaryIsLate(by int64) {
	c.lan(func(from wire.ReplicaID, pp *wire.PrePrepare) int64 {
		if from == 0 && len(pp.Entries) > 0 {
			return by
		}
		return 0
	})
}

func TestAPrimaryThatDelaysLargeRequestsHasOneTerm(t *testing.T) {
	for name, step := range map[string]func(*bulkWriter){
		"one at a time": (*bulkWriter).write,
		"four at a time": func(w *bulkWriter) {
			var open []*wire.Request
			for slot := range wire.Slot(4) {
				open = append(open, w.make(slot, ""))
				w.request(open[slot], w.all()...)
			}
			w.await(open...)
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newBulkWriter(t)
			reasons := w.reasons()
			w.firstPrimaryIsLate(150 * millisecond)
			if took := w.firstView(2*term, func() { step(w) }); took < term || took > term*5/4 {
				t.Errorf("the view ends after %d ms", took/millisecond)
			}
			w.runFor(200 * millisecond)
			if reasons["term_over"] != len(w.nodes) || len(reasons) > 1 {
				t.Errorf("the replicas have left views for the reasons %v", reasons)
			}
		})
	}
}

// The client is on the machine of backup 1, and uses only backup 2 as a carrier. So at first only
// backup 3 counts.
func TestAClientBesideABackupKeepsNoLatePrimary(t *testing.T) {
	w := newBulkWriter(t)
	w.firstPrimaryIsLate(150 * millisecond)
	took := w.firstView(3*term, func() {
		r := w.make(0, "")
		w.handTo(1, wire.NewCarry(0, r))
		w.handTo(2, wire.NewCarry(0b1001, r))
		w.await(r)
	})
	if took > term*5/2 {
		t.Errorf("the primary has stayed for %d ms", took/millisecond)
	}
}

// The primary fills the window with empty batches as soon as a request comes, and only then waits.
func TestEmptyBatchesExcuseNoLateLargeRequest(t *testing.T) {
	c := shipped(t, 1)
	w, seq := &bulkWriter{cluster: c, client: alice}, wire.Seq(0)
	c.silence(0)
	c.now += 2 * term // the replicas have been held up before
	c.runFor(10 * millisecond)
	push := func(requests ...*wire.Request) {
		seq++
		c.pushes(0, seq, c.cfg.Propose(c.now), requests, 1, 2, 3)
	}
	took := w.firstView(2*term, func() {
		r := w.make(0, "")
		c.request(r, c.all()...)
		c.runFor(100 * microsecond)
		for range c.cfg.BatchWindow {
			push()
		}
		c.runFor(300 * millisecond)
		push(r)
		w.await(r)
	})
	if took >= 2*term {
		t.Error("the primary stays")
	}
}

// In each situation large requests wait for much longer than a term in all.
func TestHonestWaitsEndNoTerm(t *testing.T) {
	tier.Slow(t)
	for name, step := range map[string]func(*bulkWriter){
		"rare stalls": func(w *bulkWriter) {
			w.firstPrimaryIsLate(100 * millisecond)
			w.write()
			w.runFor(900 * millisecond)
		},
		"suspended machines": func(w *bulkWriter) {
			r := w.make(0, "")
			w.firstPrimaryIsLate(1001 * millisecond)
			w.request(r, w.all()...)
			w.runFor(millisecond)
			w.now += 995 * millisecond
			w.await(r)
		},
		"slow carriers": func(w *bulkWriter) {
			r, carrier := w.make(0, ""), wire.ReplicaID(1+w.number%3)
			w.handTo(carrier, wire.NewCarry(1<<carrier, r)) // the test passes it on
			w.runFor(300 * millisecond)
			w.request(r, slices.Delete(w.all(), int(carrier), int(carrier)+1)...)
			w.await(r)
		},
		"clients beside backups": func(w *bulkWriter) {
			r, beside := w.make(0, ""), wire.ReplicaID(1+w.number%2)
			w.handTo(beside, wire.NewCarry(0, r))
			w.runFor(300 * millisecond)
			w.handTo(3, wire.NewCarry(0b0111&^(1<<beside), r))
			w.await(r)
		},
		"full links": func(w *bulkWriter) { // each body takes 330 ms
			w.linksNeed(20_000 * millisecond)
			first, second := w.make(0, ""), w.make(1, "")
			w.firstPrimaryIsLate(10 * millisecond)
			w.request(first, w.all()...)
			w.runFor(500 * microsecond)
			w.firstPrimaryIsLate(300 * millisecond)
			w.request(second, w.all()...)
			w.await(first, second)
		},
		"overtaken predecessors": func(w *bulkWriter) {
			first := w.make(0, "")
			second := w.make(1, fmt.Sprintf("after 0 %d ", first.Number))
			third := w.make(2, fmt.Sprintf("after 1 %d ", second.Number))
			w.request(second, w.all()...)
			w.request(third, w.all()...)
			w.runFor(300 * millisecond)
			w.request(first, w.all()...)
			w.await(first, second, third)
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newBulkWriter(t)
			if took := w.firstView(15*term, func() { step(w) }); took < 15*term || w.blames > 0 {
				t.Errorf("after %d ms there are %d wishes, in view %d", took/millisecond, w.blames, w.nodes[1].core.view)
			}
		})
	}
}
