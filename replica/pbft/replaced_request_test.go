package pbft

import (
	"testing"

	"bfsd/internal/test/tier"
	"bfsd/replica/wire"
)

// A faulty client sends each large request to all replicas, and the next one to the backups as soon as they have acknowledged it. The
// primary then proposes a request that it knows the backups to have.
func TestAClientThatReplacesItsLargeRequestsDelaysNobody(t *testing.T) {
	tier.Slow(t)
	c, u := besideAFaultyClient(t)
	u.calls(20)
	for number := uint64(1); number <= 200; number += 2 {
		c.request(c.keys.Request(bob, 0, number, 0, 0, large("big", 20_000)), c.all()...)
		next := c.now + 100*microsecond
		c.runUntil(func() bool { return c.now >= next })
		for _, id := range c.all() {
			if id != int(c.nodes[3].core.primary(c.nodes[3].core.view)) {
				c.request(c.keys.Request(bob, 0, number+1, 0, 0, large("next", 20_000)), id)
			}
		}
		u.call()
	}
	if average := u.total / int64(u.number); average > millisecond || c.nodes[3].core.view > 1 {
		t.Errorf("a call takes %d µs on average and %d ms at most; view %d", average/microsecond, u.longest/millisecond, c.nodes[3].core.view)
	}
}

// A faulty client gives a cautious primary one request after another, and the backups another one with the last number. The primary must
// take that at once, or the backups would find it slow.
func TestAPrimaryTakesTheRequestThatTheBackupsHave(t *testing.T) {
	c, u := besideAFaultyClient(t)
	u.calls(20)
	for _, n := range c.nodes {
		n.core.pace.Caution(bob)
	}
	c.request(c.partial(bob, 1, 0), 0)
	u.call()
	c.request(c.partial(bob, 2, 0), 0)
	u.call()
	c.request(c.keys.Request(bob, 0, 2, 0, 0, []byte("for the backups")), 1, 2, 3)
	begun := c.now
	c.runUntil(func() bool { return c.nodes[3].core.clients.get(bob, 0).last == 2 })
	if took := c.now - begun; took > 2*millisecond {
		t.Errorf("the request has waited for %d ms", took/millisecond)
	}
}

// A faulty client gives two replicas a later request than the others, and their VOUCHes for it get lost. They must not answer each other's
// VOUCHes for ever.
func TestVouchesForAReplacedRequestEnd(t *testing.T) {
	c := newCluster(t, 2, nil, alice)
	c.lan(nil)
	usual, lossy, sent := c.route, true, 0
	c.route = func(e envelope) []int64 {
		if _, ok := e.msg.(*wire.Vouch); ok {
			if sent++; lossy {
				return nil
			}
			if sent > 2000 {
				t.Fatal("2000 VOUCHes were sent for two requests")
			}
		}
		return usual(e)
	}
	c.nodes[0].byzantine = true // the primary proposes neither
	c.tamper = func(_ *node, _ wire.Principal, m wire.Message) []wire.Message {
		if m.Kind() == wire.KindVouch {
			return []wire.Message{m}
		}
		return nil
	}
	full := func(number uint64) *wire.Request {
		return c.keys.Request(alice, 0, number, wire.FlagFullReply, 0, []byte{byte(number)})
	}
	c.request(full(12), 5, 6)
	c.spend(50 * millisecond)
	lossy = false
	c.spend(c.cfg.ViewChangeTimeout)
	c.request(full(11), c.all()...)
	c.spend(100 * millisecond)
}
