package pbft

import (
	"testing"

	"bfsd/internal/test/tier"
	"bfsd/replica/wire"
)

// A faulty client keeps its large requests from one backup. A faulty replica acknowledges them, and then votes for nothing, so the group
// needs the vote of the backup that lacks the request.
func TestALargeRequestThatOneBackupLacksDelaysNobody(t *testing.T) {
	tier.Slow(t)
	c, u := besideAFaultyClient(t)
	c.nodes[3].byzantine = true
	c.tamper = func(_ *node, _ wire.Principal, m wire.Message) []wire.Message {
		if m.Kind() == wire.KindPrepare || m.Kind() == wire.KindCommit {
			return nil
		}
		return []wire.Message{m}
	}
	u.calls(20)
	for number := uint64(1); number <= 200; number++ {
		p := int(c.nodes[2].core.primary(c.nodes[2].core.view))
		c.request(c.keys.Request(bob, 0, number, 0, 0, large("big", 20_000)), p, (p+1)%3, 3)
		u.call()
	}
	if average := u.total / int64(u.number); average > 4*millisecond {
		t.Errorf("a call takes %d µs on average and %d ms at most; view %d", average/microsecond, u.longest/millisecond, c.nodes[2].core.view)
	}
}
