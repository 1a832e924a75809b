package replica

import (
	"context"
	"sync"
	"testing"
	"time"

	"bfsd/replica/config"
)

// Operations that wait for the fetching replica must not slow down its transfer.
func TestWaitingOperationsDoNotThrottleTransfers(t *testing.T) {
	g := newGroup(t, config.Memory, 16)
	c := g.client()
	g.append(c, "op", 20)
	g.awaitEqual()
	for !g.nodes[0].node.epoch().giving.Busy() {
		invoke(t, c, "op", false)
	}
	g.stop(2)
	g.stop(3)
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
	await(t, "end of the throttling by operations in flight", func() bool { return !g.nodes[0].node.epoch().giving.Busy() })
	for before := c.Stats().Retransmissions; c.Stats().Retransmissions < before+16; time.Sleep(time.Millisecond) { // nothing announces them
		if g.nodes[0].node.epoch().giving.Busy() {
			t.Fatal("operations that are not executed throttle transfers")
		}
	}
	cancel()
	waiting.Wait()
}
