package doctor

import (
	"context"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"bfsd/replica/config"
	"bfsd/replica/observe"
)

// A shorter deadline would let a distant or busy replica of another cluster pass for one of ours.
func TestTheQuestionToAPeerPortGetsTheUsersTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const timeout = 4 * time.Second
		near, far := net.Pipe()
		defer far.Close()
		silent := func(context.Context, string) (net.Conn, error) { return near, nil }
		cluster := &config.Cluster{Replicas: make([]config.Replica, 1)}
		said := Replica{Status: observe.Status{Epoch: &observe.EpochStatus{}}}
		began := time.Now()
		err := identify(t.Context(), silent, &said, cluster, 0, timeout)
		if waited := time.Since(began); err != nil || waited != timeout {
			t.Errorf("got %v after %v, want no error after %v", err, waited, timeout)
		}
	})
}
