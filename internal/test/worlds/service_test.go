package worlds

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"bfsd/replica/defence"
)

// check is something that a cluster without faults owes its users while one of them does a job.
type check string

const (
	promptWrites check = "a bystander's small write is prompt"
	steadyViews  check = "no view ends"
	singleBodies check = "a replica receives a body about once"

	longestWrite = 250 * time.Millisecond
	mostCopies   = 1.5 // one body of three may come twice

	// mostCopiesBesideNarrow lets two bodies of three come twice. A replica fetches what the narrow
	// link carries, and that link has every second turn while another backup is distant.
	mostCopiesBesideNarrow = 1.85

	// leastPrimaryRate is in bytes per second. At half of it, one aged large file fills the link for
	// nearly longestWrite.
	leastPrimaryRate = 2.5e6
)

type job string

const (
	coldFiles    job = "work on cold files"
	wideWrites   job = "large writes without the narrow link"
	narrowWrites job = "large writes"
)

// levelPrimary limits the primary's flushes to twice those of f+1 backups, and widens its link to
// leastPrimaryRate, for the checks in which no view may end. A much slower primary delays every change,
// so the backups are right to replace it (TestAPrimaryWithTheOnlySlowDiskIsReplaced, narrow_test.go).
func (w *life) levelPrimary() (undo func()) {
	leader := w.hosts[awaitView(w.World)%len(w.hosts)]
	var flushes []time.Duration
	for _, h := range w.hosts {
		if h != leader {
			flushes = append(flushes, h.flush)
		}
	}
	slices.Sort(flushes)
	level := min(leader.flush, 2*flushes[len(flushes)-1-w.Cluster.F()])
	w.Tracef("%s is the primary, and flushes in %v at first", leader.Name, level)
	leader.Disk.Set(func(d *disk) { d.Flush = level })
	drawn := w.NarrowRate
	if w.Narrow == leader.Replica {
		w.setNarrowRate(max(drawn, leastPrimaryRate))
	}
	return func() {
		leader.Disk.Set(func(d *disk) { d.Flush = leader.flush })
		w.setNarrowRate(drawn)
	}
}

func (w *life) setNarrowRate(rate float64) {
	w.NarrowRate = rate
	w.Narrow.Machine.Limit(rate, rate)
}

// checkService does the jobs. Nothing may have gone wrong, or have read the aged files.
func (w *life) checkService(c *clerk) {
	bystander, large := open(w.World, 1, "bystander"), open(w.World, 0, "large")
	w.Must(bystander.write(0, 1))
	before := w.Defences()
	do := func(j job, written int, work func() error) {
		most := mostCopies
		if j == narrowWrites {
			most = mostCopiesBesideNarrow
		}
		for check, how := range w.watch(bystander, written, most, work) {
			w.failf("during %s: want that %s, but %s (%.1f MB/s at %s)", j, check, how, w.NarrowRate/1e6, w.Narrow.Name)
		}
	}
	do(coldFiles, 0, func() error {
		ctx, dir := w.Context(), c.live[0]
		return errors.Join(c.list(ctx, dir), c.read(ctx, dir, "large"), c.takeSnapshot(ctx), c.remove(ctx, dir, "large"))
	})
	end := 0
	write := func(j job, calls, size int) {
		do(j, calls*size, func() (err error) {
			for range calls {
				err = errors.Join(err, large.write(end, size))
				end += size
			}
			return err
		})
	}
	w.Narrow.Machine.Limit(0, 0)
	write(wideWrites, 3, 64<<10)
	counts := w.Defences().Since(before)
	delete(counts, defence.Avoided) // some disks and links here are a hundred times slower than others
	delete(counts, defence.Fetches) // singleBodies bounds these
	if err := counts.Check(len(w.Gateways)); err != nil {
		w.failf("%v", err)
	}
	w.Narrow.Machine.Limit(w.NarrowRate, w.NarrowRate)
	write(narrowWrites, 3, 128<<10)
}

// watch returns the checks that fail during some work, and how. written counts the bytes of its large
// writes: small ones may go to all replicas on purpose, and again with their batch.
func (w *life) watch(bystander file, written int, most float64, work func() error) map[check]string {
	failed := map[check]string{}
	w.awaitEqual()
	views, received := w.viewsLeft(), w.received()
	if longest := w.longestWrite(bystander, work); longest > longestWrite {
		failed[promptWrites] = fmt.Sprint("one took ", longest)
	}
	w.awaitEqual()
	if now := w.viewsLeft(); now != views {
		failed[steadyViews] = fmt.Sprintf("the replicas had left %s, and now %s", views, now)
	}
	for i, now := range w.received() {
		if copies := float64(now-received[i]) / float64(written); written > 0 && copies > most {
			failed[singleBodies] = fmt.Sprintf("replica %d got %.2f times the data", i, copies)
		}
	}
	return failed
}

func (w *life) longestWrite(bystander file, during func() error) (longest time.Duration) {
	var done atomic.Bool
	var writing sync.WaitGroup
	var err error
	writing.Go(func() {
		for ; !done.Load() && err == nil; time.Sleep(longestWrite / 5) {
			began := time.Now()
			err = bystander.write(0, 1)
			longest = max(longest, time.Since(began))
		}
	})
	failure := during()
	done.Store(true)
	writing.Wait()
	w.Must(errors.Join(failure, err))
	return longest
}

// viewsLeft describes how often the replicas have left a view, by reason.
func (w *life) viewsLeft() string {
	all := map[string]float64{}
	for _, h := range w.hosts {
		for reason, count := range w.counted(h.metrics, "bfsd_view_changes_total") {
			all[reason] += count
		}
	}
	return fmt.Sprint(all)
}

func (w *life) received() (bytes []int) {
	for _, r := range w.Replicas {
		_, received := r.Machine.Traffic()
		bytes = append(bytes, received)
	}
	return bytes
}

// While the primary's disk stalls, writes wait and the view ends. The user writes the same bytes twice.
func TestEachCheckOfTheServiceCanFail(t *testing.T) {
	live(t, 1, func(w *life, _ *rand.Rand) {
		const size = 64 << 10
		large, stalled := open(w.World, 0, "large"), primary(w.World)
		failed := w.watch(open(w.World, 1, "bystander"), size, mostCopies, func() error {
			stalled.Disk.Set(func(d *disk) { d.Stalled = true })
			time.AfterFunc(2*time.Second, func() { stalled.Disk.Set(func(d *disk) { d.Stalled = false }) })
			return errors.Join(large.write(0, size), large.write(0, size))
		})
		for _, c := range []check{promptWrites, steadyViews, singleBodies} {
			if failed[c] == "" {
				w.failf("this check has passed: %s", c)
			}
		}
	})
}
