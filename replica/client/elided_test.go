package client

import (
	"testing"
	"testing/synctest"

	"bfsd/replica/wire"
)

// The replicas have forgotten the large result of an ordered read, and say so as package pbft does (results.go). The read must be repeated,
// and no replica may count as faulty for that.
func TestAReadWhoseResultIsForgottenIsRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		c := g.connect(func(c *Config) { c.NoReadOnly = true })
		forgotten := uint64(0)
		forget := func(r *wire.Reply) []*wire.Reply {
			if forgotten == 0 {
				forgotten = r.Number
			}
			if r.Number != forgotten {
				return []*wire.Reply{r}
			}
			bare, next := *r, wire.Reply{Client: r.Client, Slot: r.Slot, Number: r.Number + 1, Replica: r.Replica}
			bare.Full, bare.Result = false, nil
			return []*wire.Reply{&bare, &next}
		}
		g.change(func() {
			for id := range wire.ReplicaID(4) {
				g.lie[id] = forget
			}
		})
		expect(t, "the result", mustInvoke(t, c, "read", true), "read was operation 2")
		for id, r := range c.Stats().Replicas {
			if r.FaultyReplies > 0 {
				t.Errorf("replica %d has %d faulty replies", id, r.FaultyReplies)
			}
		}
	})
}
