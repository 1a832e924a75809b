package follow_test

import (
	"errors"
	"net"
	"slices"
	"testing"
	"time"

	"bfsd/internal/base/resolve/resolvetest"
	"bfsd/internal/core/epoch/follow"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
	"bfsd/replica/transport"
)

// With each name's look-up longer than the timeout, a command must still find the current replicas.
func TestALookUpTakesNoTimeFromARefresh(t *testing.T) {
	tier.Slow(t)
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
	kit.AtAnyPace(t, time.Second, func(timeout time.Duration) error {
		resolvetest.Slow(t, timeout+timeout/10)
		_ = k.RefreshWithin(t.Context(), nil, timeout) // nobody listens at the new addresses
		if k.Chain().Epoch() == 0 {
			return errors.New("no later epoch was found")
		}
		return nil
	})
	expectChain(t, k, 1, 0)
}
