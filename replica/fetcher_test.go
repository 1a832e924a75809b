package replica

import (
	"context"
	"testing"
	"time"

	"bfsd/replica/config"
	"bfsd/replica/pbft"
	"bfsd/replica/wire"
)

// Writing a checkpoint to a slow disk takes long. Meanwhile a new view may name another state to fetch, and the replica must go
// on voting.
func TestTheLoopDoesNotWaitForACheckpointToReplaceATransfer(t *testing.T) {
	g := newGroup(t, config.Memory, 4)
	n := g.nodes[2].node
	n.worker.writing.Lock()
	defer n.worker.writing.Unlock()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	for i := range byte(3) {
		e := pbft.FetchState{Seq: wire.Seq(100 + i), Root: wire.Digest{i}, Sources: []wire.ReplicaID{0, 1}}
		if !n.epoch().calls.Do(ctx, func() { n.epoch().fetch.start(e) }) {
			t.Fatalf("after %d transfers the loop waits for the disk", i)
		}
	}
}
