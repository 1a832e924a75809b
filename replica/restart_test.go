package replica_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"bfsd/internal/test/tier"
	"bfsd/internal/test/world"
	"bfsd/replica/config"
)

// Replica 2 is down while replica 0 restarts, as in an upgrade, and then fetches the state that the new view began
// with. Its store must be sound after that, so that it can restart while another replica is down.
func TestAReplicaStartsAgainAfterATransferByNewView(t *testing.T) {
	tier.Slow(t)
	world.Run(t, nodes(config.Disk, 16), func(t *testing.T, w *world.World) {
		u := newUser(w)
		u.write(1)
		w.AwaitEqual()
		w.Must(w.Replicas[2].Stop())
		for range 10 {
			u.write(1)
		}
		w.AwaitEqual()
		w.Must(w.Replicas[0].Stop())
		w.Must(w.Replicas[0].Start())
		u.write(1)
		w.AwaitEqual()
		w.Must(w.Replicas[2].Start())
		w.AwaitEqual()
		u.write(1)
		w.AwaitEqual()
		w.Must(w.Replicas[3].Stop()) // permanently: the one fault
		u.write(1)
		w.AwaitEqual()
		w.Must(w.Replicas[2].Stop())
		w.Must(w.Replicas[2].Start())
		u.write(1) // three of four correct replicas are up
		u.expect(15)
	})
}

// A cluster with durability memory can be upgraded like any other: restart one replica at a time, after the previous
// one has caught up.
func TestAnUpgradeInMemoryLosesNothing(t *testing.T) {
	tier.Slow(t)
	world.Run(t, toys(config.Memory, 128), func(t *testing.T, w *world.World) {
		c := w.Client("user")
		operations := 0
		invokeNext := func() {
			operations++
			ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
			defer cancel()
			result, err := c.Invoke(ctx, fmt.Append(nil, "op ", operations), false)
			if err != nil {
				t.Fatalf("operation %d: %v", operations, err)
			}
			if want := fmt.Sprintf("%d: op %d", operations, operations); string(result) != want {
				t.Fatalf("operation %d: the result is %q, want %q", operations, result, want)
			}
		}
		for range 10 {
			invokeNext()
		}
		w.AwaitEqual()
		for i := range w.Replicas {
			w.Must(w.Replicas[i].Stop())
			w.Must(w.Replicas[i].Start())
			w.AwaitEqual()
			invokeNext()
		}
	})
}
