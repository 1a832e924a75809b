package fsclient

import (
	"context"
	"time"

	"bfsd/internal/base/ctxtime"
	"bfsd/replica/client"
)

// AwaitRival returns true once f+1 replicas, so at least one correct one, refuse a client because
// another process uses its key. It returns false when ctx ends.
func AwaitRival(ctx context.Context, front *client.Client) bool {
	for {
		refused := 0
		for _, p := range front.Transport().Stats().Peers {
			if p.KeyTaken {
				refused++
			}
		}
		if refused > front.Cluster().F() {
			return true
		}
		if !ctxtime.Sleep(ctx, 250*time.Millisecond) {
			return false
		}
	}
}
