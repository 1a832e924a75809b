package replica_test

import (
	"context"
	"testing"
	"time"

	"bfsd/internal/test/tier"
	"bfsd/internal/test/world"
	"bfsd/replica/config"
	"bfsd/replica/pbft"
	"bfsd/replica/wire"
)

// Writing a checkpoint to a slow disk takes long. Meanwhile a new view may name another state to fetch, and the replica must go
// on voting.
func TestTheLoopDoesNotWaitForACheckpointToReplaceATransfer(t *testing.T) {
	tier.Slow(t)
	world.Run(t, toys(config.Memory, 4), func(t *testing.T, w *world.World) {
		n := w.Replicas[2].Node()
		n.CheckpointLock().Lock()
		defer n.CheckpointLock().Unlock()
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		for i := range byte(3) {
			e := pbft.FetchState{Seq: wire.Seq(100 + i), Root: wire.Digest{i}, Sources: []wire.ReplicaID{0, 1}}
			if !n.StartFetch(ctx, e) {
				t.Fatalf("after %d transfers the loop waits for the disk", i)
			}
		}
	})
}
