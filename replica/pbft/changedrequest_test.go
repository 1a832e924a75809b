package pbft

import (
	"fmt"
	"testing"

	"bfsd/internal/test/tier"
	"bfsd/replica/wire"
)

// forBackups makes a request that every replica but the primary can authenticate.
func (c *cluster) forBackups(number uint64, flags wire.Flags, body string) *wire.Request {
	r := c.keys.Request(bob, 0, number, flags, 0, []byte(body))
	r.Auth[c.currentPrimary()][0] ^= 1
	return r
}

func (c *cluster) currentPrimary() int { return int(c.nodes[3].core.primary(c.nodes[3].core.view)) }

// confuse lets a faulty client (bob) show the backups a request, and at once give each of them another one with the same number.
func (c *cluster) confuse(number uint64) (backups []int) {
	for _, id := range c.all() {
		if id != c.currentPrimary() {
			backups = append(backups, id)
		}
	}
	c.request(c.forBackups(number, 0, "first"), backups...)
	c.spend(100 * microsecond)
	for _, id := range backups {
		c.request(c.forBackups(number, wire.FlagFullReply, fmt.Sprint("only for ", id)), id)
	}
	return backups
}

// A faulty client (bob) confuses the backups, and 30 ms later gives all replicas one request, which the primary orders within a
// millisecond. That must not make a correct primary look slow.
func TestAClientThatKeepsChangingItsRequestMakesNoPrimaryLookSlow(t *testing.T) {
	c, u := besideAFaultyClient(t)
	slow := 0
	c.trace = func(_ *node, e Effect) {
		if tr, ok := e.(Trace); ok && tr.Event == TraceSlowPrimary {
			slow++
		}
	}
	u.calls(40)
	for number := uint64(1); number <= 30; number++ {
		c.confuse(number)
		c.spend(30 * millisecond)
		c.request(c.keys.Request(bob, 0, number, wire.FlagFullReply, 0, []byte("final")), c.all()...)
		c.spend(5 * millisecond)
		u.calls(3)
	}
	if slow > 0 {
		t.Errorf("replicas have reported correct primaries as slow %d times", slow)
	}
}

// A faulty client (bob) confuses the backups, and lets them agree on a large request just before their timers run out. The primary is
// correct and serves alice all the time, so it must stay.
func TestAClientThatChangesItsRequestAtTheLastMomentEndsNoView(t *testing.T) {
	tier.Long(t)
	c, u := besideAFaultyClient(t)
	why := c.reasons()
	c.route = func(e envelope) []int64 { return []int64{100*microsecond + int64(len(e.frame))*8} } // 1 Gbit/s
	u.calls(40)
	for number := uint64(1); number <= 8; number++ {
		began := c.now
		backups := c.confuse(number)
		for c.now < began+c.cfg.ViewChangeTimeout-12*millisecond {
			u.call()
			c.spend(millisecond)
		}
		for _, id := range backups {
			c.request(c.forBackups(number, wire.FlagFullReply, string(large("final", 1_000_000))), id)
		}
		c.spend(20 * millisecond)
	}
	if len(why) > 0 {
		t.Errorf("a client has ended views of correct primaries: %v", why)
	}
}

// Replica 0 is faulty: it proposes nothing. Once replaced, it must stay without office, or alice waits for a timeout again and again. A
// faulty client (bob) confuses the backups to remove the correct primaries between.
func TestAClientCannotBringAMutePrimaryBackAgainAndAgain(t *testing.T) {
	tier.Long(t)
	c, u := besideAFaultyClient(t)
	u.calls(40)
	c.route = func(e envelope) []int64 {
		if pp, ok := e.msg.(*wire.PrePrepare); ok && pp.Replica == 0 {
			return nil
		}
		return []int64{100 * microsecond}
	}
	stalls, began := 0, c.now
	user := func(until int64) {
		for c.now < until {
			if u.call() > 100*millisecond {
				stalls++
			}
			c.spend(4 * millisecond)
		}
	}
	for number := uint64(1); c.now < began+12_000*millisecond; number++ {
		c.confuse(number)
		user(c.now + 90*millisecond)
		c.request(c.keys.Request(bob, 0, number, wire.FlagFullReply, 0, []byte("final")), c.all()...)
		user(c.now + 5*millisecond)
	}
	if stalls > 1 {
		t.Errorf("in 12 s alice has waited for a timeout %d times; view %d", stalls, c.nodes[3].core.view)
	}
}
