package replica_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"bfsd/internal/test/world"
	"bfsd/replica/config"
)

// Operations that wait for the fetching replica must not slow down its transfer.
func TestWaitingOperationsDoNotThrottleTransfers(t *testing.T) {
	world.Run(t, toys(config.Memory, 16), func(t *testing.T, w *world.World) {
		c := w.Client("user")
		invokeMany(t, c, "op", 20)
		w.AwaitEqual()
		for !w.Replicas[0].Node().ThrottlesTransfers() {
			invoke(t, c, "op", false)
		}
		w.Must(w.Replicas[2].Stop())
		w.Must(w.Replicas[3].Stop())
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var waiting sync.WaitGroup
		for range 8 {
			waiting.Go(func() {
				if _, err := c.Invoke(ctx, []byte("waits"), false); err == nil {
					t.Error("two of four replicas have executed something")
				}
			})
		}
		w.Until("end of the throttling by operations in flight", func() bool { return !w.Replicas[0].Node().ThrottlesTransfers() })
		for before := c.Stats().Retransmissions; c.Stats().Retransmissions < before+16; time.Sleep(time.Millisecond) { // nothing announces them
			if w.Replicas[0].Node().ThrottlesTransfers() {
				t.Fatal("operations that are not executed throttle transfers")
			}
		}
		cancel()
		waiting.Wait()
	})
}
