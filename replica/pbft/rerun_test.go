package pbft

import (
	"slices"
	"testing"

	"bfsd/replica/wire"
)

// Read leases rely on this: a reply says that the replica watches if any run of its request has set a watch.
func TestOnlyTheLastRunOfAReadReplies(t *testing.T) {
	c := newCluster(t, 1, nil, alice)
	core := c.nodes[1].core
	var runs []uint64
	for _, flags := range []wire.Flags{0, 0, wire.FlagFullReply} { // the second copy joins the running first
		var out Effects
		core.query(c.keys.Request(alice, 0, 1, wire.FlagReadOnly|flags, 0, []byte("read")), &out)
		for _, e := range out {
			if q, ok := e.(Query); ok {
				runs = append(runs, q.ID)
			}
		}
	}
	if len(runs) != 2 {
		t.Fatalf("the read runs %d times, want 2", len(runs))
	}
	for _, run := range []int{0, 1, 0} {
		var out Effects
		core.onQueried(Queried{ID: runs[run], OK: true, Result: wire.NewResult([]byte("same"))}, &out)
		replies := slices.ContainsFunc(out, func(e Effect) bool {
			_, ok := e.(Reply)
			return ok
		})
		if replies != (run == 1) {
			t.Errorf("the result of run %d has the effects %v", run, out)
		}
	}
}
