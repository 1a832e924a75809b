package server

import (
	"context"
	"slices"
	"time"

	"bfsd/fsstate/fsop"
	"bfsd/internal/base/ctxtime"
	"bfsd/internal/client/fsclient"
	"bfsd/replica/transport"
	"bfsd/replica/wire"
)

// olderClientsLook is the time between two looks at the releases of a replica's clients.
const olderClientsLook = 500 * time.Millisecond

// pauseCoversForOlderClients keeps all files from getting covers while a client of release 0.11 has
// a link. Such a gateway would make an error of fsop.ECOVERED.
func pauseCoversForOlderClients(ctx context.Context, level func() uint32, peers func() []transport.PeerStats, front fsclient.Invoker) {
	older := func(p transport.PeerStats) bool {
		return p.Connected && p.Peer.Role == wire.RoleClient && p.Release != "" && transport.Earlier(p.Release, "0.12")
	}
	for wait := olderClientsLook; ctxtime.Sleep(ctx, wait); {
		wait = olderClientsLook
		if fsop.FeatureLevel(level()) < fsop.LevelCovers || !slices.ContainsFunc(peers(), older) {
			continue
		}
		_, err := execute[*fsop.LockResult](ctx, front, &fsop.PauseCovers{})
		if err == nil {
			wait = time.Duration(fsop.CoverPauseAll) / 2
		}
	}
}
