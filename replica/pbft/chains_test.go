package pbft

import (
	"fmt"
	"slices"
	"testing"

	"bfsd/replica/wire"
)

// chained returns a group in which an operation that begins with "after SLOT NUMBER" follows that request.
func chained(t *testing.T) *cluster {
	c := newCluster(t, 1, func(cfg *Config) {
		cfg.Slots, cfg.InlineBytes = 4, 16
		cfg.Follows = followsByText
	}, alice, mallory)
	c.lan(nil)
	return c
}

// following is the first request of a slot. It is large, so backups do not vouch for its first copy.
func (c *cluster) following(client wire.ClientID, slot, after wire.Slot, flags wire.Flags) *wire.Request {
	return c.keys.Request(client, slot, 1, flags, 0, fmt.Appendf(nil, "after %d 1 and some more bytes", after))
}

// executedSlots lists the slots of the requests that replica 1 has executed.
func (c *cluster) executedSlots() (slots []wire.Slot) {
	for _, op := range c.nodes[1].state.ops {
		slots = append(slots, op.slot)
	}
	return slots
}

func (c *cluster) mustHaveRun(t *testing.T, want ...wire.Slot) {
	t.Helper()
	c.runFor(4 * c.cfg.ViewChangeTimeout)
	if got, view := c.executedSlots(), c.nodes[1].core.view; !slices.Equal(got, want) || view != 0 {
		t.Fatalf("the slots %v have executed, want %v; the view is %d", got, want, view)
	}
}

func TestAChainExecutesInItsOrderHoweverItArrives(t *testing.T) {
	c := chained(t)
	for _, slot := range []wire.Slot{2, 3, 1} {
		c.request(c.following(alice, slot, slot-1, 0), c.all()...)
		c.mustHaveRun(t)
	}
	c.request(c.keys.Request(alice, 0, 1, 0, 0, []byte("first")), 0)
	c.mustHaveRun(t, 0, 1, 2, 3)
}

func TestHeldRequestsDelayNoOtherClient(t *testing.T) {
	c := chained(t)
	c.request(c.following(mallory, 1, 2, 0), c.all()...)
	c.request(c.following(mallory, 2, 1, 0), c.all()...) // a cycle
	c.request(c.keys.Request(alice, 0, 1, 0, 0, []byte("other")), 0)
	c.mustHaveRun(t, 0)
}

func TestARequestIsNotHeldForOneThatCannotCome(t *testing.T) {
	c := chained(t)
	c.request(c.following(alice, 0, 0, 0), c.all()...)  // itself
	c.request(c.following(alice, 1, 99, 0), c.all()...) // no slot
	c.mustHaveRun(t, 0, 1)
	c.request(c.following(alice, 2, 0, 0), c.all()...) // it has executed
	c.mustHaveRun(t, 0, 1, 2)
}

// The client repeats its request to the backups alone, so their timers run.
func TestNoPrimaryIsSuspectedForHoldingARequest(t *testing.T) {
	c := chained(t)
	c.request(c.following(mallory, 1, 0, 0), c.all()...)
	c.mustHaveRun(t)
	c.request(c.following(mallory, 1, 0, wire.FlagFullReply), 1, 2, 3)
	c.mustHaveRun(t, 1)
}

// A faulty backup could otherwise undo the order of every chain.
func TestOneVouchReleasesNoRequest(t *testing.T) {
	c := chained(t)
	r := c.following(alice, 1, 0, 0)
	c.request(r, c.all()...)
	c.says(3, &wire.Vouch{Replica: 3, Client: alice, Slot: 1, Number: 1, Digest: r.Digest()}, 0)
	c.mustHaveRun(t)
	c.says(2, &wire.Vouch{Replica: 2, Client: alice, Slot: 1, Number: 1, Digest: wire.Digest{1}}, 0) // another copy
	c.mustHaveRun(t, 1)
}

// followsByText reads "after SLOT NUMBER" at the start of an operation. Others follow nothing.
func followsByText(op []byte) (slot wire.Slot, number uint64) {
	_, _ = fmt.Sscanf(string(op[:min(len(op), 64)]), "after %d %d", &slot, &number)
	return slot, number
}
