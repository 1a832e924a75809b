package worlds

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"bfsd/internal/test/world"
	"bfsd/replica/config"
)

// life is one run: a world, its users, and what goes wrong.
type life struct {
	*world.World
	hosts      []*host        // of the replicas and newcomers
	hostOf     sync.Map       // by replica
	soundLines sync.Map       // as they were before their first fault
	mounts     []mount        // one at each gateway
	background sync.WaitGroup // ends with the test's context
	history    history
	layout     layout
	liar       *world.Replica // recalls no object; nil: none

	mu      sync.Mutex
	stirred chan struct{} // closed when a fault begins or ends
}

// patience is how long calls may take after the last fault, and how long the replicas need to
// become equal.
const patience = 30 * time.Second

func fork(rng *rand.Rand) *rand.Rand { return rand.New(rand.NewPCG(rng.Uint64(), 1)) }

// live draws a cluster's size, settings and exports, starts it, and checks its history after run.
func live(t *testing.T, seed uint64, run func(*life, *rand.Rand)) {
	w, rng := new(life), rand.New(rand.NewPCG(seed, 0))
	w.layout = drawLayout(seed)
	o := world.Options{Seed: seed, Clients: []string{"user", uploaderKey}, Stopped: true, Node: w.configure}
	switch {
	case seed%31 == 14: // they cost three times as much
		o.Replicas = 7
	case livesAtLimit(seed): // it has no readers, and its Go program needs the third key
	case seed%13 == 5:
		o.Crowded = true
	case seed%13 == 8:
		o.Gateways, o.Clients = []string{"a", "b", "user"}, []string{uploaderKey}
	}
	if seed%3 != 1 { // more happens in a second than with the defaults
		o.Cluster = func(c *config.Cluster) {
			c.Tunables.CheckpointInterval = 8 << rng.IntN(4)
			if seed%3 == 0 {
				c.Tunables.ViewChangeTimeoutMS, c.Tunables.RequestTimeoutMS = 100, 30
			}
		}
	}
	world.Run(t, o, func(t *testing.T, made *world.World) {
		w.World, w.stirred = made, make(chan struct{})
		t.Cleanup(w.background.Wait)
		w.start(rng)
		run(w, rng)
		w.Must(w.history.check())
	})
}

func (w *life) start(rng *rand.Rand) {
	hasty := rng.IntN(w.Cluster.F() + 1)
	if rng.IntN(4) == 0 { // all may go on without their stores at once, and need them back
		hasty = len(w.Replicas)
	}
	if w.Options.Seed%5 >= 3 {
		w.liar = w.Replicas[rng.IntN(len(w.Replicas))]
		w.Tracef("%s lies about its watches", w.liar.Name)
	}
	for i, rank := range rng.Perm(len(w.Replicas)) {
		if w.hurried() && rng.IntN(2) == 0 {
			w.Replicas[i].PageMemory = 1 // every stored page leaves memory
			w.Tracef("%s has no memory for files after all", w.Replicas[i].Name)
		}
		if rank < hasty {
			w.supervise(w.Replicas[i], hastyPatience)
		} else {
			w.supervise(w.Replicas[i], diskPatience)
		}
	}
	w.awaitEqual()
	for _, g := range w.Gateways {
		w.Must(g.Start())
	}
	w.layOut()
	for _, g := range w.Gateways {
		if rng.IntN(3) == 0 {
			w.mounts = append(w.mounts, newMount3(g))
		} else {
			w.mounts = append(w.mounts, w.newMount4(g))
		}
	}
}

// hurried reports whether the timeouts are shorter than a user's. Views then end without a fault.
func (w *life) hurried() bool {
	return w.Cluster.Tunables.ViewChangeTimeoutMS < config.DefaultTunables().ViewChangeTimeoutMS
}

// run lives through the world's time: first without faults, then with them.
func (w *life) run(rng *rand.Rand, hits *hits) {
	restorePrimary := w.levelPrimary()
	clerk, registers := w.newClerk(fork(rng)), w.newRegisters(rng)
	if w.Options.Cluster == nil { // a user's settings
		w.checkService(clerk)
	}
	database := w.newDatabase(hits)
	editor := w.newEditor(clerk, hits)
	users := w.newUserGroup()
	defer users.abandon()
	users.add(fork(rng), time.Second, clerk.step)
	users.add(fork(rng), 500*time.Millisecond, func(ctx context.Context, rng *rand.Rand) error { return editor.step(ctx, rng, &users.running) })
	for _, r := range editor.readers {
		pause := world.Span(rng, 50*time.Millisecond, 400*time.Millisecond) // some let their leases end
		users.add(fork(rng), pause, r.step)
	}
	for _, mount := range w.mounts {
		pause := world.Span(rng, 200*time.Millisecond, 2*time.Second)
		for range slots {
			users.add(fork(rng), pause, func(ctx context.Context, rng *rand.Rand) error { return registers.step(ctx, mount, rng) })
		}
	}
	if !w.hurried() {
		w.troubleBackup(rand.New(rand.NewPCG(w.Options.Seed, 1)))
	}
	restorePrimary()
	streamer := w.newStreamer()
	users.add(fork(rng), time.Second, streamer.step)
	impatient := rand.New(rand.NewPCG(w.Options.Seed, 2))
	quitter := w.newQuitter(w.Gateways[impatient.IntN(len(w.Gateways))], "counter")
	users.add(impatient, 500*time.Millisecond, quitter.step)
	if uploads(w.Options.Seed) {
		users.add(rand.New(rand.NewPCG(w.Options.Seed, 4)), uploadPause, w.newUploader(0).step)
	}
	database.join(users, func(_ context.Context, step func() error) error { return step() })
	users.runThroughFaults(rng, registers.readAll)
	w.Must(database.close(w.Context()))
	w.Must(streamer.check(w.Context(), w.mounts[0], len(streamer.content)))
	w.Must(clerk.verify(w.Context()))
	w.awaitEqual()
	w.Must(quitter.check(w.Context()))
}

// userGroup runs a world's users, each in a goroutine.
type userGroup struct {
	w       *life
	calls   context.Context
	cancel  context.CancelFunc
	enough  chan struct{} // closed when no step may begin any more
	running sync.WaitGroup
}

func (w *life) newUserGroup() *userGroup {
	calls, cancel := context.WithCancel(w.T.Context())
	return &userGroup{w: w, calls: calls, cancel: cancel, enough: make(chan struct{})}
}

// add starts a user, with a mean pause between its steps.
func (g *userGroup) add(rng *rand.Rand, pause time.Duration, step func(context.Context, *rand.Rand) error) {
	g.running.Go(func() { g.w.use(g.calls, g.enough, rng, pause, step) })
}

func (g *userGroup) abandon() {
	g.cancel()
	g.running.Wait()
}

// runThroughFaults returns when the faults, the users' steps and a last look by each mount have ended.
func (g *userGroup) runThroughFaults(rng *rand.Rand, lastLook func(context.Context, mount) error) {
	w := g.w
	w.harm(rng)
	w.Tracef("the last fault has ended")
	time.Sleep(world.Span(rng, time.Millisecond, 500*time.Millisecond))
	close(g.enough)
	patient := time.AfterFunc(patience, func() {
		w.failf("calls do not end within %v after the last fault", patience)
		g.cancel()
	})
	defer patient.Stop()
	g.running.Wait()
	for _, mount := range w.mounts {
		w.Must(lastLook(g.calls, mount))
	}
}

// use takes steps until it is enough, most of them when a fault begins or ends.
func (w *life) use(ctx context.Context, enough <-chan struct{}, rng *rand.Rand, pause time.Duration, step func(context.Context, *rand.Rand) error) {
	for hurry := 0; ; {
		wait, stirred := time.Duration(rng.ExpFloat64()*float64(pause)), w.nextStir()
		if hurry > 0 {
			hurry--
			wait, stirred = world.Span(rng, 100*time.Microsecond, 100*time.Millisecond), nil
		}
		select {
		case <-enough:
			return
		case <-ctx.Done(): // a cache may answer all its calls, so that none fails
			return
		case <-stirred:
			hurry = rng.IntN(4)
			continue
		case <-time.After(wait):
		}
		if err := step(ctx, rng); err != nil {
			w.failf("a user: %v", err)
			return
		}
	}
}

// stir makes the users call at once: something is about to happen.
func (w *life) stir() {
	w.mu.Lock()
	defer w.mu.Unlock()
	close(w.stirred)
	w.stirred = make(chan struct{})
}

func (w *life) nextStir() <-chan struct{} {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.stirred
}

func (w *life) failf(format string, args ...any) {
	w.Tracef("FAILED: "+format, args...)
	w.T.Errorf(format, args...)
}

// awaitEqual waits until all replicas run, and have the same state. No user may be at work: a slow
// replica could then stay behind for ever.
func (w *life) awaitEqual() {
	w.awaitReplicas("become equal", func() error {
		_, err := world.Equal(w.Replicas)
		return err
	})
}

// awaitCaughtUp waits until all replicas vote in one epoch, and have executed what any had committed
// when they first did. Users may go on meanwhile.
func (w *life) awaitCaughtUp() {
	var goal uint64
	w.awaitReplicas("catch up", func() error {
		epoch := new(w.Replicas[0].Status()).EpochNumber()
		var committed []uint64
		for _, r := range w.Replicas {
			s := r.Status()
			if s.Root == "" || s.InDoubt || s.EpochNumber() != epoch {
				return fmt.Errorf("%s does not vote in epoch %d: %+v", r.Name, epoch, s)
			}
			committed = append(committed, s.Committed)
		}
		goal = cmp.Or(goal, slices.Max(committed))
		if slices.Min(committed) < goal {
			return fmt.Errorf("the replicas have committed %v, and not all batch %d", committed, goal)
		}
		return nil
	})
}

// awaitReplicas fails the run if check does not succeed in time.
func (w *life) awaitReplicas(what string, check func() error) {
	began := time.Now()
	w.Await(check)
	if took := time.Since(began); took > patience {
		w.failf("the replicas took %v to %s", took, what)
	}
}

// A world that has failed must end, or it prints no trace, and no later world runs.
func TestAnAbandonedUserEndsAlthoughNoCallFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &life{World: &world.World{T: t}}
		users := w.newUserGroup()
		users.add(rand.New(rand.NewPCG(1, 1)), time.Second, func(context.Context, *rand.Rand) error { return nil })
		late := time.AfterFunc(time.Minute, func() { close(users.enough) })
		users.abandon()
		if !late.Stop() {
			t.Error("the user went on")
		}
	})
}
