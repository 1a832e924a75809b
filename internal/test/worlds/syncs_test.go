package worlds

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"bfsd/internal/test/simnet"
	"bfsd/internal/test/tier"
	"bfsd/internal/test/world"
)

// onOneSwitch runs a test with lines of 50 to 110 µs, and with these times for the disks' flushes.
// The primary's comes first.
func onOneSwitch(t *testing.T, flushes [4]time.Duration, test func(*testing.T, *world.World)) {
	world.Run(t, world.Options{Even: true}, func(t *testing.T, w *world.World) {
		for i, m := range w.Machines {
			setLines(w, m, func(l *simnet.Line) { l.Delay, l.Rate = time.Duration(50+10*i)*time.Microsecond, gigabit })
		}
		view := awaitView(w)
		for i, flush := range flushes {
			w.Replicas[(view+i)%4].Disk.Set(func(d *disk) { d.Flush = flush })
		}
		test(t, w)
	})
}

// awaitView waits until all replicas vote in one view.
func awaitView(w *world.World) (view int) {
	w.Until("all to vote", func() bool {
		view = int(w.AwaitEqual().View)
		return !slices.ContainsFunc(w.Replicas, func(r *world.Replica) bool { s := r.Status(); return !s.Active || int(s.View) != view })
	})
	return view
}

func alike(flush time.Duration) [4]time.Duration { return [4]time.Duration{flush, flush, flush, flush} }

// change makes users at both gateways write, each one call after the other.
func change(w *world.World, users, calls int) {
	var files []file
	for i := range users {
		files = append(files, open(w, i%2, fmt.Sprint(i)))
	}
	var all sync.WaitGroup
	for _, f := range files {
		all.Go(func() {
			for n := range calls {
				if err := f.write(n*100, 100); err != nil {
					w.T.Error(err)
					return
				}
			}
		})
	}
	all.Wait()
}

// The syncs of all files count, also those of checkpoints.
func TestASmallChangeCostsOneSync(t *testing.T) {
	const changes, flush = 320, time.Millisecond
	onOneSwitch(t, alike(flush), func(t *testing.T, w *world.World) {
		var syncs [4]atomic.Int64
		for i, r := range w.Replicas {
			count := func(op errorfs.Op) error {
				if op.Kind == errorfs.OpFileSync || op.Kind == errorfs.OpFileSyncData {
					syncs[i].Add(1)
				}
				return nil
			}
			r.Disk.Set(func(d *disk) { d.Before = count })
		}
		for _, alive := range []int{4, 3} {
			change(w, 1, 20)
			for i := range syncs {
				syncs[i].Store(0)
			}
			began := time.Now()
			change(w, 1, changes)
			took := time.Since(began) / changes
			for i := range alive {
				each := float64(syncs[i].Load()) / changes
				if t.Logf("replica %d of %d: %.3f syncs and %v for a change", i, alive, each, took); each < 1 || each > 1.1 || took >= 2*flush {
					t.Error("want 1 to 1.1 syncs, and less than the time of two")
				}
			}
			w.Replicas[3].Kill()
		}
	})
}

// With flushes as short as the lines, a third of the users are always on their way, and it is seven.
func TestTwentyUsersFillBatches(t *testing.T) {
	const users, calls = 20, 30
	for _, flush := range []time.Duration{300 * time.Microsecond, time.Millisecond, 20 * time.Millisecond} {
		onOneSwitch(t, alike(flush), func(t *testing.T, w *world.World) {
			before := executed(primary(w)) + users // the files are made one by one
			change(w, users, calls)
			each := users * calls / float64(executed(primary(w))-before)
			if t.Logf("flushes of %v: %.1f requests in a batch", flush, each); each < 8 {
				t.Error("want 8 at least")
			}
		})
	}
}

func TestSlowFlushesEndNoView(t *testing.T) {
	tier.Long(t)
	const slow, fast = 20 * time.Millisecond, 100 * time.Microsecond
	for _, flushes := range [][4]time.Duration{alike(slow), alike(slow / 5), {slow, slow, fast, fast}, {fast, slow, slow, fast}, {slow, slow / 2, slow / 2, fast}} {
		onOneSwitch(t, flushes, func(t *testing.T, w *world.World) {
			before := awaitView(w)
			for _, users := range []int{1, 2, 4, 20} {
				change(w, users, 20+200/users)
			}
			if ended := awaitView(w) - before; ended != 0 {
				t.Errorf("flushes of %v: %d views have ended", flushes, ended)
			}
		})
	}
}

// Changes wait for the primary's disk, but not for the slowest backup's.
func TestAPrimaryWithTheOnlySlowDiskIsReplaced(t *testing.T) {
	const slow, fast, changes = 20 * time.Millisecond, 300 * time.Microsecond, 50
	onOneSwitch(t, [4]time.Duration{slow, fast, fast, fast}, func(t *testing.T, w *world.World) {
		before := awaitView(w)
		change(w, 1, changes)
		began := time.Now()
		change(w, 1, changes)
		took := time.Since(began) / changes
		if ended := awaitView(w) - before; ended != 1 || took > slow/5 {
			t.Errorf("%d views have ended, and a change takes %v; want 1, and %v at most", ended, took, slow/5)
		}
	})
}

func TestOnlyABackupsCrashEndsAView(t *testing.T) {
	onOneSwitch(t, alike(time.Millisecond), func(t *testing.T, w *world.World) {
		before := awaitView(w)
		backup := w.Replicas[(before+1)%4]
		for want, end := range []func(){func() { w.Must(backup.Stop()) }, backup.Kill} {
			change(w, 2, 10)
			end()
			w.Must(backup.Start())
			if ended := awaitView(w) - before; ended != want {
				t.Errorf("%d views have ended, want %d", ended, want)
			}
		}
	})
}
