package replica_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"bfsd/internal/test/world"
	"bfsd/replica"
	"bfsd/replica/config"
	"bfsd/replica/observe"
)

// interrupted is a service that runs a function within its next Snapshot, and counts the releases
// of that snapshot.
type interrupted struct {
	*replica.Toy
	during   atomic.Pointer[func()]
	released atomic.Int32
}

func (s *interrupted) Snapshot() replica.Snapshot {
	if f := s.during.Swap(nil); f != nil {
		(*f)()
		return countedSnapshot{s.Toy.Snapshot(), &s.released}
	}
	return s.Toy.Snapshot()
}

type countedSnapshot struct {
	replica.Snapshot
	released *atomic.Int32
}

func (s countedSnapshot) Release() { s.released.Add(1) }

func TestACancelledCallReleasesItsSnapshot(t *testing.T) {
	o := toys(config.Memory, 8)
	o.Service = func() replica.Service { return &interrupted{Toy: replica.NewToy()} }
	world.Run(t, o, func(t *testing.T, w *world.World) {
		awaitVoting(w, 0)
		n := w.Replicas[0].Node()
		service := n.Service().(*interrupted)
		for name, call := range map[string]func(context.Context){
			"State":  func(ctx context.Context) { n.State(ctx) },
			"Status": func(ctx context.Context) { _, _ = n.Status(ctx) },
		} {
			ctx, cancel := context.WithCancel(t.Context())
			returned := make(chan struct{})
			service.during.Store(new(func() { cancel(); <-returned }))
			call(ctx)
			close(returned)
			synctest.Wait()
			if got := service.released.Swap(0); got != 1 {
				t.Errorf("the snapshot of %s was released %d times", name, got)
			}
		}
	})
}

func TestStatusTellsOfALoopThatHangs(t *testing.T) {
	o := toys(config.Disk, 8)
	o.Service = func() replica.Service { return &interrupted{Toy: replica.NewToy()} }
	world.Run(t, o, func(t *testing.T, w *world.World) {
		awaitVoting(w, 0)
		r, thawed := w.Replicas[0], make(chan struct{})
		r.Node().Service().(*interrupted).during.Store(new(func() { <-thawed }))
		for _, wait := range []time.Duration{observe.StallMax, 0} { // the second call knows at once
			began := time.Now()
			s := r.Status()
			if !s.Stall.Hangs() || s.Stall.DiskHangs() || s.Active || s.Peers != 3 || time.Since(began) != wait {
				t.Errorf("after %v, want %v, it says %+v", time.Since(began), wait, s)
			}
		}
		close(thawed)
		synctest.Wait()
		if s := r.Status(); s.Stall.Hangs() || s.Root == "" {
			t.Errorf("the loop runs again, but it says %+v", s)
		}
	})
}
