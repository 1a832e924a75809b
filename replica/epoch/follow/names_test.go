package follow_test

import (
	"net"
	"slices"
	"testing"
	"time"

	"bfsd/internal/base/resolve/resolvetest"
	"bfsd/internal/test/tier"
	"bfsd/replica/epoch/follow"
	"bfsd/replica/transport"
)

// With each name's look-up longer than the timeout, a command must still find the current replicas.
func TestALookUpTakesNoTimeFromARefresh(t *testing.T) {
	tier.Timed(t) // the refresh must end within a real second
	const timeout = time.Second
	resolvetest.Slow(t, timeout+timeout/10)
	h := moved(t, 1)
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	h.Must(err)
	go transport.ServeChain(t.Context(), l, h.Keeper(1).Answer, nil)
	file := *h.In(0)
	file.Replicas = slices.Clone(file.Replicas)
	for i := range file.Replicas {
		file.Replicas[i].Peer = resolvetest.Named(l.Addr().String())
	}
	k, err := follow.Open(&file, "", quiet)
	h.Must(err)
	_ = k.RefreshWithin(t.Context(), nil, timeout) // nobody listens at the new addresses
	expectChain(t, k, 1, 0)
}
