package pbft

import "testing"

// No checkpoint has reached a disk when a view starts from one beyond the first window. Then the
// power fails, and the replicas come back one by one. Only their logs lead to that state.
func TestALogLeadsToAStateThatNoDiskHas(t *testing.T) {
	const writes = 33
	c := newCluster(t, 1, nil, alice)
	c.slowDisk = true
	c.order(writes, 1)
	c.nodes[0].leaveView(1)
	c.pass(100 * millisecond)
	for _, n := range c.nodes {
		n.crash()
	}
	for _, n := range c.nodes {
		n.start()
		c.pass(1000 * millisecond)
	}
	c.pass(3000 * millisecond)
	for _, n := range c.nodes {
		if len(n.state.ops) != writes {
			t.Errorf("replica %d has %d of %d writes: %+v", n.id, len(n.state.ops), writes, n.core.Info())
		}
	}
}
