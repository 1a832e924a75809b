package worlds

import (
	"cmp"
	"fmt"
	"runtime/debug"
	"slices"
	"sync"
	"testing"
	"time"

	"bfsd/internal/test/simnet"
	"bfsd/internal/test/tier"
	"bfsd/internal/test/world"
	"bfsd/replica/config"
)

// Users write usersRate, and one replica's link carries linkShare times as much.
const (
	usersRate = 3 << 20
	linkShare = 1.2
)

// site describes the replica with the narrow link.
type site struct {
	replicas int
	delay    time.Duration // of its lines, one way
	allFar   bool          // all other lines are as long
	primary  bool
	call     int // bytes of a write; 0: largeCall
}

func (s site) String() string {
	return fmt.Sprintf("n=%d,%v,far=%t,primary=%t,%dK", s.replicas, s.delay, s.allFar, s.primary, s.call>>10)
}

// load is a cluster in which a user writes steadily, and another one a little.
type load struct {
	*world.World
	site
	slow         *world.Replica
	large, small file
	written      int
	progress     []mark // of the group
	calls        sync.WaitGroup

	mu      sync.Mutex
	longest time.Duration // call
}

type mark struct {
	at       time.Time
	executed uint64
}

func (s site) run(t *testing.T, test func(*testing.T, *load)) {
	s.call = cmp.Or(s.call, largeCall)
	t.Run(s.String(), func(t *testing.T) {
		defer debug.SetGCPercent(debug.SetGCPercent(50)) // the replicas hold gigabytes
		// Disks would take most of the processor's time. The worlds check the same with them.
		o := world.Options{Replicas: s.replicas, Empty: true, Even: true, Cluster: func(c *config.Cluster) { c.Durability = config.Memory }}
		world.Run(t, o, func(t *testing.T, w *world.World) {
			l := &load{World: w, site: s, slow: w.Replicas[3], large: open(w, 0, "large"), small: open(w, 1, "small")}
			if s.primary {
				l.slow = primary(w)
			}
			for _, m := range w.Machines {
				setLines(w, m, func(l *simnet.Line) { l.Rate = gigabit })
				if s.allFar || m == l.slow.Machine {
					setLines(w, m, func(l *simnet.Line) { l.Delay = s.delay })
				}
			}
			l.slow.Machine.Limit(linkShare*usersRate, linkShare*usersRate)
			defer l.calls.Wait()
			test(t, l)
		})
	})
}

// write goes on for some seconds, and returns the longest lag of the slow replica.
func (l *load) write(seconds int) (lag time.Duration) {
	for end := l.written + seconds*usersRate; l.written < end; l.written += l.call {
		l.begin(l.large, l.written, l.call)
		time.Sleep(timeFor(l.call, usersRate))
		if l.written%largeCall != 0 {
			continue
		}
		l.begin(l.small, l.written/largeCall, 1) // writes of one byte would wait for each other, and pile up at a distance
		l.progress = append(l.progress, mark{time.Now(), executed(l.Replicas[1])})
		own := executed(l.slow)
		if i := slices.IndexFunc(l.progress, func(m mark) bool { return m.executed > own }); i >= 0 {
			lag = max(lag, time.Since(l.progress[max(0, i-1)].at))
		}
	}
	return lag
}

func (l *load) begin(f file, at, size int) {
	l.calls.Go(func() {
		began := time.Now()
		// The file wraps around later than the replica can lag, to save memory.
		if err := f.mount.WriteAt(l.Context(), f.handle, uint64(at%(128<<20)), noise(at, size)); err != nil {
			l.T.Error(err)
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		l.longest = max(l.longest, time.Since(began))
	})
}

// copies is how many bytes the slow replica has received for each that was written.
func (l *load) copies() float64 {
	_, received := l.slow.Machine.Traffic()
	return float64(received) / float64(l.written)
}

// mustKeepItsPrimary allows only a primary behind the narrow link to be replaced: it delays all calls.
func (l *load) mustKeepItsPrimary() {
	for _, r := range l.Replicas {
		if view := r.Status().View; view > 1 || view > 0 && !l.primary {
			l.T.Errorf("%s is in view %d", r.Name, view)
		}
	}
}

// each runs a test at the first sites, and in make test-hours at all.
func each(t *testing.T, sites []site, first int, test func(*testing.T, *load)) {
	for _, s := range sites[:tier.Stretch(first, len(sites))] {
		s.run(t, test)
	}
}

const near, far = 200 * time.Microsecond, 100 * time.Millisecond

func TestAReplicaKeepsUpOverALinkThatCarriesMoreThanUsersWrite(t *testing.T) {
	tier.Long(t)
	each(t, []site{
		{replicas: 4, delay: far},
		{replicas: 7, delay: near},
		{replicas: 4, delay: far / 5, call: 64 << 10},
		{replicas: 4, delay: near},
		{replicas: 7, delay: far},
		{replicas: 4, delay: far, allFar: true},
		{replicas: 7, delay: far, allFar: true},
		{replicas: 4, delay: far / 5, primary: true},
		{replicas: 7, delay: far, primary: true},
	}, 3, func(t *testing.T, l *load) {
		lag := l.write(tier.Stretch(8, 30))
		copies := l.copies()
		l.mustKeepItsPrimary()
		if l.Replicas[2].Kill(); l.replicas == 7 && !l.allFar {
			l.Replicas[4].Kill() // so that the quorum needs the slow one
		}
		l.write(tier.Stretch(4, 12))
		l.calls.Wait()
		t.Logf("%.3f copies, lag %v, longest call %v", copies, lag, l.longest)
		if most := l.bounds(); copies > most.copies || lag > most.lag || l.longest > most.call {
			t.Errorf("want at most %+v", most)
		}
	})
}

// keepingUp has the limits for a replica that keeps up.
type keepingUp struct {
	copies    float64
	lag, call time.Duration
}

func (s site) bounds() keepingUp {
	switch {
	case s.allFar && s.replicas == 7:
		// The replica is neither distant nor behind, so it carries now and then. That takes 1.7 s, and
		// the writes that have waited for it then fill its link at once.
		return keepingUp{1.15, 8 * time.Second, 10 * time.Second}
	case s.allFar:
		return keepingUp{1.05, 2 * time.Second, 3 * time.Second}
	case s.delay < far:
		return keepingUp{1.05, time.Second, 1500 * time.Millisecond}
	case s.replicas == 7: // two replicas die at once
		return keepingUp{1.05, time.Second, 4 * time.Second}
	}
	return keepingUp{1.05, time.Second, 3 * time.Second}
}

func TestAReplicaCatchesUpWithItsSpareBandwidth(t *testing.T) {
	tier.Long(t)
	outage := tier.Stretch(6, 30) // seconds
	needed := float64(outage) / (linkShare - 1)
	each(t, []site{
		{replicas: 4, delay: near},
		{replicas: 4, delay: far},
		{replicas: 7, delay: far},
		{replicas: 7, delay: near},
	}, 1, func(t *testing.T, l *load) {
		l.write(2)
		setLines(l.World, l.slow.Machine, func(l *simnet.Line) { l.Cut = true })
		l.write(outage)
		setLines(l.World, l.slow.Machine, func(l *simnet.Line) { l.Cut = false })
		took := 1.0
		for lag := l.write(1); lag > 2*time.Second; lag = l.write(1) {
			took++
			if took > 1.35*needed {
				t.Fatalf("it lags by %v after %v s, and has got %.3f copies", lag, took, l.copies())
			}
		}
		t.Logf("it has caught up in %v s, and the link needs %.0f s; %.3f copies", took, needed, l.copies())
		l.mustKeepItsPrimary()
	})
}

// Small calls fill a replica's window of sequence numbers while one body crosses its link.
func TestAReplicaKeepsUpBesideManySmallCalls(t *testing.T) {
	tier.Long(t)
	site{replicas: 4, delay: far / 5}.run(t, func(t *testing.T, l *load) {
		seconds := tier.Stretch(8, 30)
		end := time.Now().Add(time.Duration(seconds) * time.Second)
		l.calls.Go(func() {
			for time.Now().Before(end) && l.small.write(0, 1) == nil {
				continue
			}
		})
		lag := l.write(seconds)
		t.Logf("%.3f copies, lag %v, %d batches", l.copies(), lag, executed(l.Replicas[1]))
		l.mustKeepItsPrimary()
		if l.copies() > 1.15 || lag > time.Second {
			t.Error("want at most 1.15 with the small calls' messages, and 1s")
		}
	})
}

// One carrier sends a replica nothing, or a trickle.
func TestAReplicaKeepsUpBesideAFaultyCarrier(t *testing.T) {
	tier.Long(t)
	for _, rate := range []float64{1, 500e3} {
		site{replicas: 4, delay: time.Millisecond}.run(t, func(t *testing.T, l *load) {
			l.slow.Machine.Limit(0, 0)
			l.write(2)
			l.Net.Set(l.Replicas[2].Machine, l.slow.Machine, func(l *simnet.Line) { l.Rate = rate })
			var longest time.Duration
			for n := range 12 {
				l.Must(l.large.write(n*largeCall, largeCall))
				began, target := time.Now(), executed(l.Replicas[0])
				l.Until("the replica to follow", func() bool { return executed(l.slow) >= target })
				longest = max(longest, time.Since(began))
			}
			t.Logf("beside %v bytes a second it lags by %v", rate, longest)
			if l.mustKeepItsPrimary(); longest > 100*time.Millisecond {
				t.Error("want 100ms at most")
			}
		})
	}
}
