package pbft

import (
	"testing"

	"bfsd/internal/test/tier"
	"bfsd/replica/auth/authtest"
	"bfsd/replica/wire"
)

// A faulty client (bob) gives a request to one backup alone, which vouches for it and restarts. A faulty primary, which has not fetched
// the request, vouches for it too. So the others join, although no correct replica has the request any more.
func TestNoViewEndsForARequestThatNobodyHas(t *testing.T) {
	tier.Slow(t)
	c, u := besideAFaultyClient(t)
	c.nodes[0].byzantine = true
	c.tamper = func(_ *node, _ wire.Principal, m wire.Message) []wire.Message {
		if m.Kind() == wire.KindFetchRequest {
			return nil
		}
		return []wire.Message{m}
	}
	u.calls(20)
	lost := c.keys.Request(bob, 0, 1, 0, 0, []byte("lost"))
	c.request(lost, 3)
	c.spend(5 * millisecond)
	c.nodes[3].crash()
	c.nodes[3].start()
	c.spend(50 * millisecond)
	v, err := c.nodes[0].verifier.Sign(&wire.Vouch{Replica: 0, Client: bob, Number: 1, Digest: lost.Digest()})
	if err != nil {
		t.Fatal(err)
	}
	for _, id := range []wire.ReplicaID{1, 2, 3} {
		c.post(envelope{from: authtest.Replica(0), to: authtest.Replica(id), frame: v.Raw(), msg: v.Message()})
	}
	for end := c.now + 20_000*millisecond; c.now < end; {
		u.call()
		c.spend(25 * millisecond)
	}
	c.request(c.keys.Request(bob, 0, 2, 0, 0, []byte("next")), c.all()...)
	c.spend(1000 * millisecond)
	_, served := c.accepted(bob, 0, 2)
	if v := c.nodes[3].core.view; v > 4 || !served {
		t.Errorf("%d views have ended in 20 s; the client's next call is served: %v", v, served)
	}
}
