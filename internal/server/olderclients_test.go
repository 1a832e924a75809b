package server

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"bfsd/fsstate/fsop"
	"bfsd/replica/transport"
	"bfsd/replica/wire"
)

// pausedCovers notes until when the covers of all files pause.
type pausedCovers struct{ until atomic.Int64 }

func (p *pausedCovers) Invoke(_ context.Context, op []byte, _ bool) ([]byte, error) {
	o, err := fsop.DecodeOp(op)
	if err == nil && *o.Args.(*fsop.PauseCovers) == (fsop.PauseCovers{}) {
		p.until.Store(time.Now().UnixNano() + int64(fsop.CoverPauseAll))
	}
	return fsop.EncodeResult(new(fsop.LockResult)), err
}

func TestCoversPauseWhileAGatewayOfTheLastReleaseHasALink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var gateway atomic.Pointer[transport.PeerStats]
		gateway.Store(new(transport.PeerStats))
		var state pausedCovers
		level := func() uint32 { return uint32(fsop.LevelCovers) }
		go pauseCoversForOlderClients(t.Context(), level, func() []transport.PeerStats { return []transport.PeerStats{*gateway.Load()} }, &state)
		for _, c := range []struct {
			release           string
			connected, paused bool
		}{{transport.Release, true, false}, {"0.11", true, true}, {"0.11", false, false}} {
			gateway.Store(&transport.PeerStats{Peer: wire.ClientID(100).Principal(), Release: c.release, Connected: c.connected})
			time.Sleep(time.Second)
			if !c.paused {
				time.Sleep(time.Duration(fsop.CoverPauseAll))
			}
			for range 600 {
				if paused := time.Now().UnixNano() < state.until.Load(); paused != c.paused {
					t.Fatalf("with %+v covers pause: %t", c, paused)
				}
				time.Sleep(time.Second)
			}
		}
	})
}
