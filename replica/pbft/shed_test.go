package pbft

import (
	"fmt"
	"slices"
	"testing"

	"bfsd/internal/test/kit"
	"bfsd/replica/auth"
	"bfsd/replica/auth/authtest"
	"bfsd/replica/wire"
)

// memoryRun is a copy of a request's pages, as the log has one.
type memoryRun []byte

func (m memoryRun) Read(first int, pages []byte) error {
	copy(pages, m[first*wire.PageSize:])
	return nil
}

func runsOf(e Persist) (runs []wire.Run) {
	for _, g := range e.Gaps {
		runs = append(runs, memoryRun(slices.Clone(g.Pages)))
	}
	return runs
}

func (n *node) sendLogged(e SendLogged) {
	var whole []*wire.Request
	for _, r := range e.Requests {
		w, err := r.Whole()
		kit.Must(n.c.tb, err)
		whole = append(whole, w)
	}
	n.post(authtest.Replica(e.To), e.Build(whole))
}

// pagedRequest is a request whose operation ends in a page, if it is long enough.
func (c *cluster) pagedRequest(client wire.ClientID, slot wire.Slot, number uint64, flags wire.Flags, replier wire.ReplicaID, op []byte) *wire.Request {
	labels := make([]byte, len(op)/wire.PageSize*wire.LabelSize)
	r := wire.NewPagedRequest(client, slot, number, flags, replier, op, labels)
	kit.Must(c.tb, auth.Authenticate(c.keys.Keyring(authtest.Client(client)), r, c.cfg.N()))
	return r
}

func pagesAreLarge(cfg *Config) { cfg.InlineBytes, cfg.EarlyPropose = 100, true }

func (c *cluster) writePage(number uint64, to ...int) *wire.Request {
	r := c.pagedRequest(alice, 0, number, 0, 1, large(fmt.Sprint(number), wire.PageSize+10))
	c.request(r, to...)
	c.pass(50 * millisecond)
	return r
}

// The last of these batches are in the window, and the first ones below a stable checkpoint.
func TestAPeerThatLagsGetsRequestsThatHaveLeftMemory(t *testing.T) {
	c := newCluster(t, 1, pagesAreLarge, alice)
	c.route = func(e envelope) []int64 {
		if e.to == authtest.Replica(3) && (e.is(wire.KindRequestBody) || e.is(wire.KindCheckpoint)) {
			return nil
		}
		return []int64{0}
	}
	for number := range uint64(10) {
		r := c.writePage(number+1, 0, 1, 2)
		for _, n := range c.nodes[:3] {
			if n.core.Holds(r.Digest()) {
				t.Fatalf("replica %d keeps request %d, which has committed", n.id, r.Number)
			}
		}
	}
	c.transfer = func(*node, FetchState) bool {
		t.Error("a state transfer")
		return true
	}
	c.route = func(e envelope) []int64 {
		if e.is(wire.KindCheckpoint) {
			return nil
		}
		return []int64{0}
	}
	c.pass(2000 * millisecond)
	if got := len(c.nodes[3].state.ops); got != 10 {
		t.Errorf("replica 3 has executed %d of 10 requests", got)
	}
}

func TestAReminderBringsARequestThatHasLeftMemory(t *testing.T) {
	c := newCluster(t, 1, pagesAreLarge, alice)
	c.lazy = true
	c.pass(5 * millisecond)
	r := c.writePage(1, 0, 1, 2, 3)
	holder := c.nodes[1].core
	holder.vc.received[2] = &wire.ViewChange{View: 1, Replica: 2}
	var out Effects
	holder.remind(2, &out)
	if len(out) != 1 {
		t.Fatalf("effects: %v", out)
	}
	e := out[0].(SendLogged)
	if m := e.Build(nil); m != nil {
		t.Errorf("without the request it sends %v", m)
	}
	whole, err := e.Requests[0].Whole()
	kit.Must(t, err)
	m := e.Build([]*wire.Request{whole}).(*wire.Remind)
	if len(m.Bodies) != 1 || !slices.Equal(m.Bodies[0].Bytes, r.Body().Bytes) {
		t.Errorf("the reminder has %d bodies, or other bytes", len(m.Bodies))
	}
}

// The replica learns of its corruption when it has executed, and shed, a batch after the checkpoint.
func TestARepairThatPrecedesStubsEndsAtTheNextCheckpoint(t *testing.T) {
	c := newCluster(t, 1, pagesAreLarge, alice)
	victim := c.nodes[3]
	c.tamper = func(_ *node, _ wire.Principal, m wire.Message) []wire.Message { return []wire.Message{m} }
	c.route = func(e envelope) []int64 {
		if e.to == authtest.Replica(3) && e.is(wire.KindCheckpoint) {
			return nil
		}
		return []int64{0}
	}
	for number := range uint64(10) {
		c.writePage(number+1, 0, 1, 2, 3)
		if number == 0 {
			victim.byzantine = true // do not compare its state while it is corrupt
			victim.state.ops[0].op = "bit rot"
		}
	}
	var fetched []wire.Seq
	c.transfer = func(_ *node, e FetchState) bool {
		fetched = append(fetched, e.Seq)
		return true
	}
	c.route = nil
	c.pass(60_000 * millisecond)
	c.mustAgree(0, 1, 2, 3)
	if !slices.Equal(fetched, []wire.Seq{8, 16}) {
		t.Errorf("it has fetched the checkpoints %v", fetched)
	}
}

// One large request stays for backlogs, and many writes of single pages follow it.
func TestAnOldSlotKeepsNoMoreRunsThanOneIntervalHas(t *testing.T) {
	const interval, fullBatch, fit = 4, 1 << 20, 4 << 20 / wire.PageSize
	w := newWindow(0, 2*interval, 4)
	for seq := wire.Seq(1); seq <= fit+1; seq++ {
		s := w.slot(seq)
		s.decided = true
		s.contents = []*batch{{bytes: wire.PageSize, runs: make([]wire.Run, 1)}}
		w.advance(seq)
		w.trimOld(fullBatch, func(s *slot) bool { return s.seq == 1 })
		if kept := seq - w.old[0].seq + 1; kept > fit || (seq < fit && kept != seq) {
			t.Fatalf("after %d pages the log keeps %d, and has space for %d", seq, kept, fit)
		}
	}
}
