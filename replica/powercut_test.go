package replica

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"bfsd/internal/test/crashdisk"
	"bfsd/internal/test/simtime"
	"bfsd/internal/test/tier"
	"bfsd/replica/config"
)

// supply is the power of a whole cluster. Disk operations run while it is on; at some moment between two operations it
// is cut for all disks at once.
type supply struct {
	mu  sync.RWMutex // read-locked during each disk operation
	cut bool

	counting sync.Mutex
	left     int // operations until the cut
	blackout func()
}

// operation wraps every change to a disk.
func (s *supply) operation(do func()) {
	s.counting.Lock()
	s.left--
	now := s.left == 0
	s.counting.Unlock()
	if now {
		s.mu.Lock() // waits for running operations
		s.cut = true
		s.blackout()
		s.mu.Unlock()
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	do()
}

// before runs do unless the power has been cut.
func (s *supply) before(do func()) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if !s.cut {
		do()
	}
}

// poweredFS counts changes towards the power cut.
type poweredFS struct {
	vfs.FS
	power *supply
}

func (p poweredFS) file(open func() (vfs.File, error)) (f vfs.File, err error) {
	p.power.operation(func() { f, err = open() })
	if err != nil {
		return nil, err
	}
	return poweredFile{f, p.power}, nil
}

func (p poweredFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return p.file(func() (vfs.File, error) { return p.FS.Create(name, c) })
}

func (p poweredFS) OpenReadWrite(name string, c vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	return p.file(func() (vfs.File, error) { return p.FS.OpenReadWrite(name, c, opts...) })
}

func (p poweredFS) OpenDir(name string) (vfs.File, error) {
	return p.file(func() (vfs.File, error) { return p.FS.OpenDir(name) })
}

func (p poweredFS) ReuseForWrite(old, name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return p.file(func() (vfs.File, error) { return p.FS.ReuseForWrite(old, name, c) })
}

func (p poweredFS) Remove(name string) (err error) {
	p.power.operation(func() { err = p.FS.Remove(name) })
	return err
}

func (p poweredFS) Rename(old, name string) (err error) {
	p.power.operation(func() { err = p.FS.Rename(old, name) })
	return err
}

func (p poweredFS) Link(old, name string) (err error) {
	p.power.operation(func() { err = p.FS.Link(old, name) })
	return err
}

func (p poweredFS) Unwrap() vfs.FS { return p.FS }

type poweredFile struct {
	vfs.File
	power *supply
}

func (f poweredFile) Write(b []byte) (n int, err error) {
	f.power.operation(func() { n, err = f.File.Write(b) })
	return n, err
}

func (f poweredFile) WriteAt(b []byte, at int64) (n int, err error) {
	f.power.operation(func() { n, err = f.File.WriteAt(b, at) })
	return n, err
}

func (f poweredFile) Sync() (err error) {
	f.power.operation(func() { err = f.File.Sync() })
	return err
}

func (f poweredFile) SyncData() (err error) {
	f.power.operation(func() { err = f.File.SyncData() })
	return err
}

func (f poweredFile) SyncTo(length int64) (full bool, err error) {
	f.power.operation(func() { full, err = f.File.SyncTo(length) })
	return full, err
}

// startOperations is roughly the number of disk operations in the replicas' start.
const startOperations = 250

// The power fails for all replicas at once, at any moment, including the first start and a restart; unsynced data are
// lost in part or completely. Every acknowledged operation must survive exactly once, and no replica may report a
// damaged disk.
func TestAPowerCutOfAllReplicasLosesNothingAcknowledged(t *testing.T) {
	tier.Long(t)
	simtime.Test(t, func(t *testing.T) {
		cuts := 12
		if os.Getenv("BFSD_LONG_TESTS") != "" {
			cuts = 400
		}
		rng := rand.New(rand.NewPCG(5, 6))
		g := stoppedGroup(t, config.Disk, 4)
		g.dir = "/"
		var disks [4]*crashdisk.Disk
		for i := range disks {
			disks[i] = crashdisk.New()
		}
		var acknowledged []string
		for cut := range cuts {
			var left [4]*crashdisk.Disk
			moment := 1 + rng.IntN(startOperations)
			if rng.IntN(4) > 0 {
				moment = startOperations + rng.IntN(100<<rng.IntN(6))
			}
			power := &supply{left: moment, blackout: func() {
				for i := range disks {
					left[i] = disks[i].CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: []int{0, 30, 100}[rng.IntN(3)], RNG: rng})
				}
			}}
			for i := range disks {
				g.disks[i] = poweredFS{disks[i], power}
				g.start(i)
				if damage := g.nodes[i].node.disk.damage; len(damage) > 0 {
					t.Fatalf("after power cut %d replica %d reports a damaged disk: %+v", cut, i, damage)
				}
			}
			acknowledged = append(acknowledged, g.writeUntilCut(t, power, cut)...)
			for i := range g.nodes {
				g.stop(i)
			}
			disks = left
			g.mustRemember(t, disks, acknowledged, cut)
		}
		t.Logf("%d power cuts, %d operations acknowledged", cuts, len(acknowledged))
	})
}

// With durability os, a machine that loses its power may lose what was written last, and the replica fetches it from the others. Its disk is
// sound, so it keeps its store however often the power fails.
func TestAMachineWithDurabilityOSOutlivesPowerCuts(t *testing.T) {
	tier.Long(t)
	groups := uint64(1)
	if os.Getenv("BFSD_LONG_TESTS") != "" {
		groups = 34
	}
	for seed := range groups {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			simtime.Test(t, func(t *testing.T) { cutOneMachine(t, rand.New(rand.NewPCG(1, 1+seed))) })
		})
	}
}

func cutOneMachine(t *testing.T, rng *rand.Rand) {
	t.Helper()
	const victim = 1
	const cuts = 30 // the toy service's state is a single node, and cannot be fetched once it exceeds wire.MaxNode
	g := stoppedGroup(t, config.OS, 8)
	g.dir = "/"
	disk := crashdisk.New()
	for i := range g.nodes {
		if g.disks[i] = disk; i != victim {
			g.disks[i] = crashdisk.New()
		}
		g.start(i)
	}
	c := g.client()
	for cut := range cuts {
		for n := 0; cut%5 == 4; n++ { // a victim that is restarted faster than it catches up would never write again
			s, err := g.nodes[victim].node.Status(t.Context())
			if err != nil || n == 10000 {
				t.Fatalf("after power cut %d the replica does not vote again: %+v, %v", cut, s, err)
			}
			if !s.InDoubt && !s.Fetching {
				break
			}
			invoke(t, c, "x", false) // its doubt ends at a checkpoint
		}
		for n := range 10 {
			invoke(t, c, fmt.Sprintf("cut %d op %d %*s", cut, n, rng.IntN(3000), ""), false)
		}
		disk = disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: []int{0, 50, 90}[rng.IntN(3)], RNG: rng})
		g.stop(victim)
		invoke(t, c, fmt.Sprintf("cut %d meanwhile", cut), false)
		g.disks[victim] = disk
		g.start(victim)
		if names, _ := disk.List("/"); len(names) != 1 {
			t.Fatalf("after power cut %d a store was set aside: %q, %+v", cut+1, names, g.nodes[victim].node.disk.damage)
		}
	}
	g.awaitVoting(victim)
	g.awaitEqual()
}

// writeUntilCut lets clients write until the power is cut, and returns the operations acknowledged before.
func (g *group) writeUntilCut(t *testing.T, power *supply, cut int) (acknowledged []string) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	c := g.client()
	defer c.Close()
	var wg sync.WaitGroup
	var mu sync.Mutex
	for worker := range 8 {
		wg.Go(func() {
			for n := 0; ctx.Err() == nil; n++ {
				op := fmt.Sprintf("cut-%d-worker-%d-op-%d", cut, worker, n)
				if _, err := c.Invoke(ctx, []byte(op), false); err != nil {
					return
				}
				on := false
				power.before(func() {
					mu.Lock()
					defer mu.Unlock()
					acknowledged, on = append(acknowledged, op), true
				})
				if !on {
					cancel() // the power is off: stop all clients
				}
			}
		})
	}
	wg.Wait()
	return acknowledged
}

// mustRemember starts the cluster on copies of the disks and checks that all acknowledged operations are there.
func (g *group) mustRemember(t *testing.T, disks [4]*crashdisk.Disk, acknowledged []string, cut int) {
	t.Helper()
	for i := range disks {
		g.disks[i] = disks[i].CrashClone(vfs.CrashCloneCfg{}) // all data on it were synced
		g.start(i)
	}
	c := g.client()
	defer c.Close()
	invoke(t, c, fmt.Sprintf("after cut %d", cut), false)
	g.awaitEqual()
	var ops []string
	if n := g.nodes[0].node; !n.epoch().calls.Do(t.Context(), func() { ops = slices.Clone(n.service.(*completed).Service.(*toyService).ops) }) {
		t.Fatal("replica 0 has stopped")
	}
	for i := range g.nodes {
		g.stop(i)
	}
	times := map[string]int{}
	for _, op := range ops {
		times[op]++
	}
	for _, op := range acknowledged {
		if times[op] != 1 {
			t.Fatalf("after power cut %d: %q was acknowledged and executed %d times, want once", cut, op, times[op])
		}
	}
}
