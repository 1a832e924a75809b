package client

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"bfsd/replica/wire"
)

// No replica answers a large request, and replica 2 asks for it three times after each RETRY.
func TestALargeRequestIsRepeatedOnlyToThoseThatAsk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		copies, retries := make([]int, 4), 0
		c := g.connect(func(c *Config) {
			c.LargeRequest = 500
			c.Send = func(to wire.Principal, frame []byte) bool {
				m, _ := wire.Decode(frame)
				switch retry, _ := m.(*wire.Retry); {
				case len(frame) > len(largeOp):
					copies[to.ID]++
				case retry == nil:
					return g.send(to, frame)
				case to.ID == 2:
					retries++
					ask := wire.Encode(&wire.FetchRequest{Replica: 2, Digests: []wire.Digest{retry.Digest}})
					for after := range time.Duration(3) {
						time.AfterFunc(after, func() { g.deliver(2, ask) })
					}
				}
				return true
			}
		})
		ctx, cancel := context.WithTimeout(t.Context(), 3500*time.Millisecond) // far from any retransmission
		defer cancel()
		if _, err := c.Invoke(ctx, []byte(largeOp), false); err == nil {
			t.Fatal("the call has a result")
		}
		if retries < 2 || !slices.Equal(copies, []int{1, 1, 1 + retries, 1}) {
			t.Errorf("after %d RETRYs the replicas have got %v copies", retries, copies)
		}
	})
}
