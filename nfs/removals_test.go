package nfs

import (
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

var (
	machine = netip.MustParseAddr("10.0.0.1")
	another = netip.MustParseAddr("10.0.0.2")
)

// waited returns how long a call that arrives now has to wait.
func (r *removals) waited(t *testing.T, machine netip.Addr) time.Duration {
	start := time.Now()
	if last := r.last(machine); last != nil {
		last.await(t.Context())
	}
	return time.Since(start)
}

func TestCallsWaitForAllRemovalsBeforeThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r removals
		var all sync.WaitGroup
		for _, takes := range []time.Duration{3 * time.Millisecond, time.Millisecond, 4 * time.Millisecond, 2 * time.Millisecond} {
			own := r.begin(machine)
			all.Go(func() {
				time.Sleep(takes)
				r.end(machine, own)
			})
		}
		all.Go(func() {
			if d := r.waited(t, machine); d != 4*time.Millisecond {
				t.Errorf("waited %v, want 4ms", d)
			}
		})
		if d := r.waited(t, another); d != 0 {
			t.Errorf("waited %v for another machine's removals", d)
		}
		all.Wait()
		if d := r.waited(t, machine); d != 0 || r.count.Load() != 0 || len(r.under) != 0 {
			t.Errorf("waited %v after all were served; %d removals of %d machines left", d, r.count.Load(), len(r.under))
		}
	})
}

func TestRemovalsWithoutAgreementHoldUpReadingOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r removals
		lost := []*removal{r.begin(machine), r.begin(machine)}
		var all time.Duration
		for range 1000 { // consecutive calls of a program
			all += r.waited(t, machine)
		}
		if all != removalWait {
			t.Errorf("waited %v in total, want %v", all, removalWait)
		}
		for range 1000 { // expired removals are not kept while new ones arrive
			lost = append(lost, r.begin(machine))
			time.Sleep(removalWait / 10)
		}
		if n := r.count.Load(); n > 11 {
			t.Errorf("%d removals kept", n)
		}
		for _, own := range lost {
			r.end(machine, own)
		}
		if r.count.Load() != 0 || len(r.under) != 0 {
			t.Errorf("%d removals of %d machines left", r.count.Load(), len(r.under))
		}
	})
}
