package replica_test

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"bfsd/internal/cluster/clusterdir"
	"bfsd/internal/test/crashdisk"
	"bfsd/internal/test/tier"
	"bfsd/internal/test/world"
	"bfsd/replica/config"
)

// eachSeed runs a test in so many worlds, from BFSD_SEED on.
func eachSeed(t *testing.T, worlds int, o world.Options, test func(*testing.T, *world.World, *rand.Rand)) {
	t.Helper()
	for i := range tier.Size(t, worlds) {
		o.Seed = tier.Seed(t, 1) + uint64(i)
		t.Run(fmt.Sprint(o.Seed), func(t *testing.T) {
			world.Run(t, o, func(t *testing.T, w *world.World) { test(t, w, rand.New(rand.NewPCG(o.Seed, 6))) })
		})
	}
}

// startOperations is roughly the number of disk operations in the replicas' start.
const startOperations = 250

// The power fails for all replicas at once, at any moment, including the first start and a restart; unsynced data are
// lost in part or completely. Every acknowledged operation must survive exactly once, and no replica may report a
// damaged disk.
func TestAPowerCutOfAllReplicasLosesNothingAcknowledged(t *testing.T) {
	tier.Check(t)
	eachSeed(t, tier.Stretch(1, 3), stopped(servers(config.Disk, 4)), func(t *testing.T, w *world.World, rng *rand.Rand) {
		u := newUser(w)
		for cut := range tier.Stretch(8, 12) {
			moment := 1 + rng.IntN(startOperations)
			if cut%4 > 0 {
				moment = startOperations + rng.IntN(100<<rng.IntN(6))
			}
			w.Tracef("power cut %d comes after %d operations", cut, moment)
			writeUntilCut(w, u, rng, int64(moment))
			mustRemember(w, u)
		}
		if t.Logf("%d files were acknowledged", len(u.files)); len(u.files) == 0 {
			t.Fail()
		}
	})
}

// writeUntilCut starts the replicas, and cuts the power of all after so many changes to their disks.
func writeUntilCut(w *world.World, u *user, rng *rand.Rand, moment int64) {
	w.T.Helper()
	powered, blackout := context.WithCancel(w.T.Context())
	defer blackout()
	var operations atomic.Int64
	launched := make(chan struct{})
	count := func(op errorfs.Op) error {
		if op.Kind.ReadOrWrite() == errorfs.OpIsWrite && operations.Add(1) == moment {
			<-launched
			for _, r := range w.Replicas {
				r.CutPower([]int{0, 30, 100}[rng.IntN(3)])
			}
			blackout()
		}
		return nil
	}
	for _, r := range w.Replicas {
		intercept(r, count)
		r.Launch()
	}
	close(launched)
	u.client = w.Connect(w.Identity("user"))
	ctx, cancel := context.WithTimeout(powered, world.Timeout)
	defer cancel()
	if err := u.tryToWrite(ctx, math.MaxInt); powered.Err() == nil {
		w.T.Fatalf("before the power cut: %v", err)
	}
	w.Stop()
}

// mustRemember looks for the acknowledged files on copies of the disks, so that the next power cut
// can still hit the recovery from this one.
func mustRemember(w *world.World, u *user) {
	w.T.Helper()
	for _, r := range w.Replicas {
		left := r.Disk.State().Content // all data on it count as synced
		r.Disk.Set(func(s *crashdisk.State) { s.Content = left.CrashClone(vfs.CrashCloneCfg{}) })
		defer r.Disk.Set(func(s *crashdisk.State) { s.Content = left })
		record := clusterdir.Voted(r.Dir)
		_, err := os.Stat(record)
		if err != nil { // only the copy will have voted
			defer os.Remove(record)
		}
	}
	w.Start()
	u.client = w.Connect(w.Identity("user"))
	u.write(1)
	u.verify()
	u.files = u.files[:len(u.files)-1] // only the copies have it
	for _, r := range w.Replicas {
		expectSound(w, r)
	}
	w.Stop()
}

// With durability os, a machine that loses its power may lose what was written last, and the replica fetches it from the others. Its disk is
// sound, so it keeps its store however often the power fails.
func TestAMachineWithDurabilityOSOutlivesPowerCuts(t *testing.T) {
	tier.Long(t)
	eachSeed(t, tier.Stretch(1, 3), servers(config.OS, 8), func(t *testing.T, w *world.World, rng *rand.Rand) {
		u, victim := newUser(w), w.Replicas[1]
		for cut := range tier.Stretch(10, 30) {
			if cut%5 == 4 { // a victim that is restarted faster than it catches up would never write again
				writeUntilVoting(w, u, victim)
			}
			for range 5 {
				u.write(1)
			}
			victim.CutPower([]int{0, 50, 90}[rng.IntN(3)])
			u.write(1)
			w.Must(victim.Start())
			if names := stores(w, victim); len(names) != 1 {
				t.Fatalf("after power cut %d a store was set aside: %q, %+v", cut+1, names, victim.Node().Damage())
			}
		}
		u.verify()
	})
}

// writeUntilVoting ends a replica's doubt, which lasts until a checkpoint. Frequent rejoining is
// helped with ever fewer empty batches.
func writeUntilVoting(w *world.World, u *user, r *world.Replica) {
	w.T.Helper()
	w.Until(r.Name+" to vote again", func() bool {
		u.write(1)
		s := r.Status()
		return s.Root != "" && !s.InDoubt
	})
}
