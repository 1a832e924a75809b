package pbft

import (
	"testing"

	"bfsd/replica/wire"
)

// The primary is mute, and all backups have a request. They excuse it for the time in which their own machines hold them up, and no longer.
func TestOwnDelaysExcuseThePrimaryForNoLonger(t *testing.T) {
	const timeout, tick = 500 * millisecond, 5 * millisecond
	for _, tc := range []struct {
		name        string
		sync, pause int64 // of each record, and of the processes between two ticks
		least, most int64 // until the next view
	}{
		{"good machines", 0, 0, timeout, timeout + 2*tick},
		{"usual disks", 10 * millisecond, 0, timeout, timeout + 2*tick},
		{"slow disks", 200 * millisecond, 0, timeout + 150*millisecond, timeout + 200*millisecond},
		{"disks that stall", 5000 * millisecond, 0, 5000 * millisecond, 5000*millisecond + timeout},
		{"disks that never return", 1 << 50, 0, stalledMost * timeout, (stalledMost + 1) * timeout},
		{"a fourth of a processor", 0, 35 * millisecond, 3 * timeout, 5 * timeout},
	} {
		t.Run(tc.name, func(t *testing.T) {
			c := newCluster(t, 1, nil, alice)
			c.order(1, 1)
			c.pass(timeout)
			c.silence(0)
			var recorded [4]int64
			c.trace = func(n *node, e Effect) {
				if _, ok := e.(Persist); ok {
					recorded[n.id] = c.now
				}
			}
			c.unsynced = func(n *node) int64 {
				if waited := c.now - recorded[n.id]; recorded[n.id] != 0 && waited < tc.sync {
					return waited
				}
				return 0
			}
			began := c.now
			for ticks := 0; c.nodes[1].core.view == 0 && c.now-began <= tc.most; ticks++ {
				if ticks%100 == 0 {
					c.request(c.keys.Request(alice, 0, 2, wire.FlagFullReply, 0, []byte("write")), 1, 2, 3)
					c.deliverAll()
				}
				c.now += tc.pause
				c.pass(tick)
			}
			if took := c.now - began; took < tc.least || took > tc.most {
				t.Errorf("view %d after %d ms, want the next one after %d to %d", c.nodes[1].core.view, took/millisecond, tc.least/millisecond, tc.most/millisecond)
			}
		})
	}
}
