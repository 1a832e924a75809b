package worlds

import (
	"fmt"
	"testing"
	"time"

	"bfsd/internal/test/tier"
	"bfsd/internal/test/world"
	"bfsd/replica/config"
)

// A new replica fetches the files over a slow line, which has to carry little else, although users
// write and change the state.
func TestAStateTransferOverASlowLine(t *testing.T) {
	transfer{size: 1 << 20, downlink: 125e3, interval: 32, pause: 100 * time.Millisecond, slower: 2}.run(t)
}

// Primaries end, so that new views ask for newer states, and the replica itself is killed. None of
// that may make it begin again. The limit includes up to 4 s for the 64 empty requests before the
// gateway's first change (files.TestTheFirstBarrierCostsOneRequestForEachSlot).
func TestAnInterruptedStateTransfer(t *testing.T) {
	tier.Long(t)
	transfer{size: 4 << 20, downlink: 500e3, interval: 32, pause: 100 * time.Millisecond, slower: 2.5, kills: 4}.run(t)
}

// A new replica fetches the files for longer than the others keep a state for it (transfer.leaseTime:
// an hour for a large one), while somebody writes a little. It goes on with a newer state then, also
// if its disk has less free space than twice the files.
func TestALongStateTransferEndsOnADiskOfTheAdvisedSize(t *testing.T) {
	tier.Long(t)
	size := tier.Stretch(4, 8) << 20
	for _, free := range []int{100 * size, 2 * size} {
		t.Run(fmt.Sprint(free/size, " times the files"),
			transfer{size: size, downlink: float64(size) / 131, interval: 8, pause: 5 * time.Second, slower: 4, free: uint64(free)}.run)
	}
}

// transfer is a test in which a replica starts late, and fetches the state.
type transfer struct {
	size     int           // of the files
	downlink float64       // of the replica, in bytes per second
	free     uint64        // on its disk; 0: plenty
	interval uint64        // of checkpoints
	pause    time.Duration // between a user's small writes
	slower   float64       // it may take so many times what the downlink needs
	kills    int           // of the primary and the replica in turn
}

func (k transfer) run(t *testing.T) {
	o := world.Options{Empty: true, Gateways: []string{"a"}, Cluster: func(c *config.Cluster) { c.Tunables.CheckpointInterval = k.interval }}
	world.Run(t, o, func(t *testing.T, w *world.World) {
		late := w.Narrow
		w.AwaitEqual()
		late.Kill()
		if k.free > 0 {
			late.Disk.Set(func(d *disk) { d.Free = k.free })
		}
		f := open(w, 0, "large")
		w.Must(f.write(0, k.size))
		f.checkpoint()
		late.Machine.Limit(0, k.downlink)
		target, began, needed := w.AwaitEqual().Executed, time.Now(), timeFor(k.size, k.downlink)
		late.Launch()
		for n, kills := 0, 0; executed(late) < target; n++ {
			if took := time.Since(began); took.Seconds() > k.slower*needed.Seconds() {
				t.Fatalf("the transfer has not ended after %v, its line needs %v: %+v", took, needed, late.Status().Rejoin)
			}
			w.Must(f.write(n%100*7, 8))
			time.Sleep(k.pause)
			if kills < k.kills && time.Since(began) > needed/4*time.Duration(kills+1) {
				victim := []*world.Replica{primary(w), late}[kills%2]
				w.Tracef("%s is killed; the transfer: %v", victim.Name, late.Status().Rejoin)
				victim.Kill()
				time.Sleep(restartAfter)
				victim.Launch()
				kills++
			}
		}
	})
}

// executed returns the last batch that a replica has executed; 0 while it has no state.
func executed(r *world.Replica) uint64 {
	if s := r.Status(); !s.Fetching {
		return s.Executed
	}
	return 0
}

// primary returns the primary of the latest view.
func primary(w *world.World) *world.Replica {
	latest := 0
	for _, r := range w.Replicas {
		latest = max(latest, int(r.Status().View))
	}
	return w.Replicas[latest%len(w.Replicas)]
}
