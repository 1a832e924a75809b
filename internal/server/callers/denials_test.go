package callers

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"strings"
	"testing"

	"bfsd/internal/test/kit"
	"bfsd/nfs/denials"
	"bfsd/nfs/rpc"
)

func TestRefusalsHaveTheirReasons(t *testing.T) {
	log := slog.New(slog.DiscardHandler)
	oneGroup := func(context.Context, uint32) ([]uint32, error) { return []uint32{100}, nil }
	g := Policy{}.newGuard(t.Context(), "", oneGroup, log, denials.New(log))
	from := netip.MustParseAddrPort("192.0.2.1:1024")
	refusal, found := errors.AsType[*denials.Error](g.checkPort(from))
	if !found || refusal.Reason != denials.Port || !strings.Contains(refusal.Why, "--no-reserved-ports") {
		t.Errorf("an unreserved port is refused with %v", refusal)
	}
	for _, claimed := range []uint32{1000, 0} {
		_, err := g.confineTo(1000, from.Addr())(t.Context(), rpc.Credential{Flavor: rpc.AuthSys, UID: claimed})
		kit.Must(t, err)
	}
	if n := g.denials.Count(denials.LocalUser); n != 1 {
		t.Errorf("%d calls count, want the one that names another user", n)
	}
}
