package files

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/go-git/go-billy/v5/util"

	"bfsd/fsstate/fsop"
	"bfsd/internal/client/fsclient"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/simnet"
	"bfsd/internal/test/tier"
	"bfsd/internal/test/world"
)

// restartWithSlots restarts some replicas together. All clients keep the file with 64 slots.
func restartWithSlots(w *world.World, replicas []*world.Replica, slots int) {
	edited := *w.Cluster
	edited.Tunables.ClientSlots = slots
	for _, r := range replicas {
		w.Must(r.Stop())
		r.File = &edited
	}
	for _, r := range replicas {
		r.Launch()
	}
	for _, r := range replicas {
		w.Until("the replica has started", r.Started)
	}
}

// crowd makes more calls at once than a client has slots.
func crowd(t *testing.T, call func(name string) error) {
	var calls sync.WaitGroup
	for i := range 100 {
		calls.Go(func() {
			if err := call(fmt.Sprint(i)); err != nil {
				t.Error(err)
			}
		})
	}
	calls.Wait()
}

// Clients with the earlier file go on, whether they ran before or start afterwards.
func TestManyCallsShareFewerSlots(t *testing.T) {
	tier.Slow(t)
	for _, slots := range []int{1, 32} {
		t.Run(fmt.Sprint(slots), func(t *testing.T) {
			simulate(t, nil, func(t *testing.T, w *world.World) {
				ctx := kit.Within(t, time.Minute)
				running := open(w, options(w, "one")).Billy(ctx, User{})
				crowd(t, func(name string) error { return util.WriteFile(running, name, []byte(name), 0o666) })
				restartWithSlots(w, w.Replicas, slots)
				mount, root := w.Gateways[0].Mount()
				crowd(t, func(name string) error { return second(mount.WriteFile(ctx, root, "nfs"+name, nil, 0o666)) })
				crowd(t, func(name string) error { return running.Rename(name, "moved"+name) })
				w.Replicas[3].Kill()
				started := open(w, options(w, "two")).Billy(ctx, User{})
				crowd(t, func(name string) error { return started.Remove("moved" + name) })
			})
		})
	}
}

// The gateway has learned the number of slots, but nobody has changed a file yet.
func TestAnIdleGatewayKeepsItsSlots(t *testing.T) {
	simulate(t, nil, func(t *testing.T, w *world.World) {
		mount, root := w.Gateways[0].Mount()
		w.AwaitCheckpoint()
		restartWithSlots(w, w.Replicas, 2)
		must(mount.WriteFile(w.Context(), root, "first", nil, 0o666))
	})
}

// The replicas have never had as many slots as the gateway's file.
func TestAGatewayWithMoreSlotsUsesThoseOfTheReplicas(t *testing.T) {
	simulate(t, nil, func(t *testing.T, w *world.World) {
		raised, gateway := *w.Cluster, w.Gateways[0]
		raised.Tunables.ClientSlots = 200
		w.Must(gateway.Stop())
		gateway.File = &raised
		w.Replicas[3].Kill()
		w.Must(gateway.Start())
		mount, root := gateway.Mount()
		ctx := w.Context()
		crowd(t, func(name string) error { return second(mount.WriteFile(ctx, root, name, nil, 0o666)) })
		gateway.AwaitLog("fewer client_slots")
	})
}

// The changes are in flight while the replicas restart. They stay in their slots.
func TestChangesInFlightSurviveLoweringTheSlots(t *testing.T) {
	tier.Slow(t)
	simulate(t, nil, func(t *testing.T, w *world.World) {
		ctx := kit.Within(t, 2*time.Minute)
		c := w.Client("one")
		f := fsclient.Cached(c, fsop.FrontEnd(w.Identity("one").Principal.ID))
		found, _, err := f.Invoke(ctx, &fsop.Op{Args: &fsop.Resolve{Path: "/"}})
		kit.Must(t, err, f.Barrier(ctx))
		root := found.(*fsop.LookupResult).Object
		var calls sync.WaitGroup
		for i := range 64 {
			calls.Go(func() {
				res, _, err := f.Invoke(ctx, &fsop.Op{XID: uint32(1 + i), Machine: "127.0.0.1", Args: &fsop.Mkdir{Dir: root, Name: fmt.Sprint(i)}})
				if err != nil || res.Code() != fsop.OK {
					t.Errorf("mkdir %d: %v, %v", i, res, err)
				}
			})
		}
		restartWithSlots(w, w.Replicas, 8)
		calls.Wait()
		if slots := c.Stats().Slots; slots != 64 {
			t.Errorf("the client has %d slots", slots)
		}
		w.Until("the cache answers", func() bool {
			_, _, err := f.Invoke(ctx, &fsop.Op{Args: &fsop.GetAttr{Object: root}})
			w.Must(err)
			return f.Stats().Hits > 0
		})
	})
}

// The replicas answer reads, but cannot reach each other.
func TestSlotsSurviveAGroupThatOrdersNothing(t *testing.T) {
	tier.Slow(t)
	simulate(t, nil, func(t *testing.T, w *world.World) {
		w.AwaitEqual()
		for _, r := range w.Replicas {
			setLines(w, r.Machine, func(l *simnet.Line) { l.Delay = time.Minute })
		}
		c := w.Client("one")
		if c.Barrier(kit.Within(t, 10*time.Second)) == nil || c.Stats().Slots != 64 {
			t.Errorf("the barrier has ended, or slots are lost: %+v", c.Stats())
		}
		_, _, err := fsclient.Uncached(c).Invoke(kit.Within(t, time.Second), &fsop.Op{Args: &fsop.Resolve{Path: "/"}})
		w.Must(err)
	})
}

func TestTheFirstBarrierCostsOneRequestForEachSlot(t *testing.T) {
	simulate(t, nil, func(t *testing.T, w *world.World) {
		setLines(w, w.Desk, func(l *simnet.Line) { l.Delay = 20 * time.Millisecond })
		c := w.Client("one")
		change := func() { must(c.Invoke(w.Context(), fsop.EncodeOp(&fsop.Op{Args: new(fsop.SetAttr)}), false)) }
		barrier := func() { w.Must(c.Barrier(w.Context())) }
		change()
		usual, before := timeOf(change), c.Stats().Invoked
		first, next := timeOf(barrier), timeOf(barrier)
		if requests := c.Stats().Invoked - before; requests != 64 || first > 3*usual || next > 0 {
			t.Errorf("two barriers take %d requests, %v and %v; a change takes %v", requests, first, next, usual)
		}
	})
}
