package pbft

import (
	"fmt"
	"testing"

	"bfsd/internal/test/kit"
	"bfsd/replica/auth/authtest"
	"bfsd/replica/wire"
)

// runStaggered is runUntil with replicas that tick at different moments, as on different machines.
func (c *cluster) runStaggered(done func() bool) {
	for !done() {
		c.deliverNext(millisecond)
		if c.now%millisecond != 0 {
			continue
		}
		for i, n := range c.nodes {
			if n.up && c.now/millisecond%5 == int64(i) {
				n.step(Tick{})
			}
		}
	}
}

// spend lets time pass.
func (c *cluster) spend(d int64) {
	end := c.now + d
	c.runStaggered(func() bool { return c.now >= end })
}

// A faulty client (bob) gives each primary requests that no backup can authenticate, and a faulty replica (3) helps it: when one
// correct backup has refused such a proposal, replica 3 vouches for the requests to the other one. With the primary's VOUCH that is
// enough, so the other backup accepts. The client has given the next primary such requests meanwhile.
func TestCallsOutlastHalfAcceptedProposals(t *testing.T) {
	for _, helped := range []bool{false, true} {
		c := newCluster(t, 1, func(cfg *Config) { cfg.CheckpointInterval = 64 }, alice, bob)
		c.bench = true
		c.lan(nil)
		h := accomplice{c: c, helped: helped, bad: map[ballotOf]wire.Digest{}, done: map[ballotOf]bool{}}
		h.begin()
		h.prepare(0)
		c.spend(10 * millisecond)
		began, again := c.now, c.now
		c.runStaggered(func() bool {
			h.prepare(c.nodes[1].core.view + 1)
			if c.now >= again {
				again = c.now + 2000*millisecond
				c.request(c.keys.Request(alice, 0, 1, wire.FlagFullReply, 0, []byte("good")), c.all()...)
			}
			_, ok := c.accepted(alice, 0, 1)
			return ok || c.now-began > 100_000*millisecond
		})
		t.Logf("with the replica's help %v: after %d ms: view %d, executed %d", helped, (c.now-began)/millisecond, c.nodes[1].core.view, c.nodes[1].core.exec.last)
		if took := (c.now - began) / millisecond; took > 10_000 {
			t.Errorf("with the replica's help %v: a call has no result after %d s; view %d", helped, took/1000, c.nodes[1].core.view)
		}
	}
}

type ballotOf struct {
	view wire.View
	seq  wire.Seq
}

// accomplice is replica 3. It is honest, but for batches with bob's requests, and silent as the primary.
type accomplice struct {
	c      *cluster
	helped bool
	bad    map[ballotOf]wire.Digest
	done   map[ballotOf]bool
	next   wire.View
}

func (h *accomplice) begin() {
	c := h.c
	c.nodes[3].byzantine = true
	c.tamper = func(n *node, _ wire.Principal, m wire.Message) []wire.Message {
		if !h.helped {
			return []wire.Message{m}
		}
		switch m := m.(type) {
		case *wire.Prepare:
			if _, is := h.bad[ballotOf{m.View, m.Seq}]; is {
				return nil
			}
		case *wire.Refuse:
			return nil
		case *wire.PrePrepare, *wire.NewView:
			return nil
		case *wire.ViewChange: // as if it had accepted nothing
			return []wire.Message{&wire.ViewChange{View: m.View, Stable: m.Stable, Checkpoints: m.Checkpoints, Replica: m.Replica}}
		case *wire.Vouch:
			if m.Client == bob {
				return nil
			}
		}
		return []wire.Message{m}
	}
	c.before = func(n *node, e envelope) {
		if n.id != 3 || !h.helped {
			return
		}
		switch m := e.msg.(type) {
		case *wire.PrePrepare:
			for _, r := range m.Requests() {
				if r != nil && r.Client == bob {
					h.bad[ballotOf{m.View, m.Seq}] = m.BatchDigest()
				}
			}
		case *wire.Refuse:
			at := ballotOf{view: m.View}
			for bad := range h.bad {
				if bad.view == m.View {
					at.seq = max(at.seq, bad.seq)
				}
			}
			if h.done[at] {
				return
			}
			h.done[at] = true
			for _, to := range c.nodes[:3] {
				if to.id == m.Replica || to.id == to.core.primary(m.View) {
					continue
				}
				// With the primary's VOUCH there are f+1. The PREPARE for another batch makes the backup look again.
				var lies []wire.Message
				for slot := range wire.Slot(c.cfg.BatchWindow) {
					d := badFor(c, m.View, slot).Digest()
					lies = append(lies, &wire.Vouch{Replica: 3, Client: bob, Slot: slot, Number: uint64(m.View) + 1, Digest: d})
				}
				lies = append(lies, &wire.Prepare{View: m.View, Seq: at.seq, Digest: wire.Digest{1}, Replica: 3})
				for slot := range wire.Slot(c.cfg.BatchWindow) {
					lies = append(lies, &wire.Vouch{Replica: 3, Client: bob, Slot: slot, Number: uint64(m.View) + 1, Digest: wire.Digest{1}})
				}
				for _, lie := range lies {
					v, err := n.verifier.Sign(lie)
					kit.Must(c.tb, err)
					c.post(envelope{from: authtest.Replica(3), to: authtest.Replica(to.id), frame: v.Raw(), msg: v.Message()})
				}
			}
		}
	}
}

// prepare gives the primary of a view the requests that only it can authenticate.
func (h *accomplice) prepare(v wire.View) {
	p := int(v % 4)
	if v < h.next || p == 3 {
		return
	}
	h.next = v + 1
	for slot := range wire.Slot(h.c.cfg.BatchWindow) { // as many batches as may be in flight
		r := badFor(h.c, v, slot)
		for i := range r.Auth {
			if i != p {
				r.Auth[i][0]++
			}
		}
		h.c.request(r, p)
	}
}

func badFor(c *cluster, v wire.View, slot wire.Slot) *wire.Request {
	return c.keys.Request(bob, slot, uint64(v)+1, wire.FlagFullReply, 0, fmt.Appendf(nil, "bad %d", v))
}
