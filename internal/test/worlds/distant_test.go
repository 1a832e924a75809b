package worlds

import (
	"cmp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"bfsd/internal/test/simnet"
	"bfsd/internal/test/tier"
	"bfsd/internal/test/world"
)

// distance describes a replica that is far from a group in which one user makes small changes, one
// after the other. It keeps up until it is restarted.
type distance struct {
	delay  time.Duration // of its lines, one way
	rate   float64       // of its link
	near   time.Duration // the delay of the other lines
	flush  time.Duration
	page   int    // bytes of each change; 0: a hundred
	large  int    // bytes that another user writes ten times a second
	least  uint64 // batches a second, or the test shows nothing
	within time.Duration
}

// absence is how many batches the replica misses: more than its peers keep.
const absence = 600

// The replica needs half a percent of its link.
func TestADistantReplicaCatchesUpBesideSmallChanges(t *testing.T) {
	tier.Long(t)
	distance{delay: 60 * time.Millisecond, rate: gigabit, near: near, flush: time.Millisecond, least: 400, within: 10 * time.Second}.run(t)
}

func TestADistantReplicaCatchesUpBesideThousandsOfBatches(t *testing.T) {
	tier.Hours(t)
	distance{delay: 100 * time.Millisecond, rate: gigabit, near: 60 * time.Microsecond, flush: 150 * time.Microsecond, least: 2000, within: 5 * time.Second}.run(t)
}

// The bodies of large writes are in no proposal, so the peers must still have them after the transfer.
func TestADistantReplicaCatchesUpBesideSmallAndLargeChanges(t *testing.T) {
	tier.Hours(t)
	distance{delay: 100 * time.Millisecond, rate: 4 << 20, near: near, flush: time.Millisecond, large: 128 << 10, least: 400, within: 30 * time.Second}.run(t)
}

// The user writes a page at a time, as a database does. The replica needs 5 % of its link.
func TestADistantReplicaCatchesUpBesideWritesOfPages(t *testing.T) {
	tier.Hours(t)
	distance{delay: 100 * time.Millisecond, rate: gigabit, near: 200 * time.Microsecond, flush: time.Millisecond, page: 16 << 10, least: 300, within: 10 * time.Second}.run(t)
}

func (d distance) run(t *testing.T) {
	world.Run(t, world.Options{Even: true, Empty: true}, func(t *testing.T, w *world.World) {
		distant := w.Replicas[3]
		d.place(w, distant)
		var done atomic.Bool
		var users sync.WaitGroup
		defer users.Wait()
		defer done.Store(true)
		write := func(f file, size int, rest time.Duration) {
			for n := 0; !done.Load() && !t.Failed(); n++ {
				if err := f.write(n%1000*size, size); err != nil {
					t.Error(err)
				}
				time.Sleep(rest)
			}
		}
		small, large := open(w, 0, "small"), open(w, 1, "large")
		users.Go(func() { write(small, cmp.Or(d.page, 100), 0) })
		if d.large > 0 {
			users.Go(func() { write(large, d.large, 100*time.Millisecond) })
		}
		if d.page > 0 {
			time.Sleep(time.Second) // the gateway first tries the distant replica as a carrier
		}
		before := executed(w.Replicas[1])
		time.Sleep(time.Second / 4)
		perSecond := 4 * (executed(w.Replicas[1]) - before)
		onTheLine := uint64(float64(perSecond) * d.delay.Seconds())
		follows := func() bool { return executed(distant)+onTheLine+64 >= executed(w.Replicas[1]) }
		if perSecond < d.least {
			t.Fatalf("the group orders only %d batches a second", perSecond)
		}
		if !follows() {
			t.Fatal("the replica lags before its restart")
		}
		w.Must(distant.Stop())
		time.Sleep(time.Duration(absence) * time.Second / time.Duration(perSecond))
		w.Must(distant.Start())
		began := time.Now()
		for !follows() && time.Since(began) < d.within {
			time.Sleep(20 * time.Millisecond)
		}
		t.Logf("%v and %d state transfers, beside %d batches a second", time.Since(began), strings.Count(distant.Log(), "nodes="), perSecond)
		if !follows() {
			t.Error("the replica has not caught up")
		}
		if view := w.Replicas[1].Status().View; view > 0 {
			t.Errorf("the group is in view %d", view)
		}
	})
}

func (d distance) place(w *world.World, distant *world.Replica) {
	for _, m := range w.Machines {
		setLines(w, m, func(l *simnet.Line) { l.Delay, l.Rate = d.near, gigabit })
	}
	setLines(w, distant.Machine, func(l *simnet.Line) { l.Delay = d.delay })
	distant.Machine.Limit(d.rate, d.rate)
	for _, r := range w.Replicas {
		r.Disk.Set(func(s *disk) { s.Flush = d.flush })
	}
	awaitView(w)
}

func TestNothingGathersWhileTheQuorumNeedsADistantReplica(t *testing.T) {
	d := distance{delay: 20 * time.Millisecond, rate: gigabit, near: 100 * time.Microsecond, flush: time.Millisecond}
	world.Run(t, world.Options{Even: true, Empty: true}, func(t *testing.T, w *world.World) {
		d.place(w, w.Replicas[3])
		change(w, 2, 40) // the first requests are samples, which hardly gather
		first, second := open(w, 0, "first"), open(w, 1, "second")
		w.Replicas[2].Kill()
		time.Sleep(3 * time.Second) // the links measure their round trips
		var other errgroup.Group
		other.Go(func() error { return first.write(0, 1) })
		time.Sleep(5 * time.Millisecond)
		began := time.Now()
		w.Must(second.write(0, 1))
		if took := time.Since(began); took > 3*d.delay {
			t.Errorf("a call beside another takes %v", took)
		}
		w.Must(other.Wait())
	})
}
