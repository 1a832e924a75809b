package billyfs

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"bfsd/fsstate"
	"bfsd/fsstate/fsop"
	"bfsd/internal/test/kit"
	"bfsd/nfs"
)

// losing is a backend that can lose calls, as replicas without a quorum may.
type losing struct {
	nfs.Backend
	down atomic.Bool
}

func (b *losing) Invoke(ctx context.Context, op *fsop.Op) (fsop.Result, *fsop.Answer, error) {
	if b.down.Load() {
		<-ctx.Done()
		return nil, nil, ctx.Err()
	}
	return b.Backend.Invoke(ctx, op)
}

func TestALockThatWasGivenUpInAnOutageEndsWithIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		backend := &losing{Backend: nfs.NewLocal(fsstate.New(fsstate.Config{Mode: 0o777}), time.Now)}
		m := must(New(t.Context(), t.Context(), backend, "/", "test", slog.New(slog.DiscardHandler)))
		defer m.Close()
		x := must(m.As(t.Context(), fsop.Cred{}, 0).Create("x"))
		kit.Must(t, x.Lock())
		backend.down.Store(true)
		expect(t, x.Close(), context.DeadlineExceeded)
		backend.down.Store(false)
		if err := must(m.As(kit.Within(t, 30*time.Second), fsop.Cred{}, 0).Open("x")).Lock(); err != nil {
			t.Errorf("30 s after the outage: %v", err)
		}
	})
}
