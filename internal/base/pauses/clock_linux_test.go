package pauses

import (
	"math"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestEachNewVersionCountsAsAPause(t *testing.T) {
	var version atomic.Uint32
	c := &Clock{guest: true, version: &version, skip: int64(time.Hour)}
	for _, step := range []struct {
		version uint32
		hours   int64
	}{{0, 0}, {2, 1}, {2, 0}, {math.MaxUint32 - 1, 1}, {0, 1}, {0, 0}} {
		before := c.Now()
		version.Store(step.version)
		if passed := c.Now() - before; passed < 0 || passed/int64(time.Hour) != step.hours {
			t.Errorf("at version %d, %v have passed, want %d h", step.version, time.Duration(passed), step.hours)
		}
	}
}

func TestOnlyAGuestWithoutThePageMissesPauses(t *testing.T) {
	if (&Clock{guest: true}).Complete() || !(&Clock{}).Complete() {
		t.Error("without KVM's page, the clock must be complete on a physical machine, and only there")
	}
}

func TestThePageCountsOnlyAfterAVisitToItsProcessor(t *testing.T) {
	runtime.LockOSThread() // the thread ends with the test
	c := &Clock{guest: true, version: new(atomic.Uint32)}
	var all unix.CPUSet
	if err := unix.SchedGetaffinity(0, &all); err != nil {
		t.Fatal(err)
	}
	others := all
	others.Clear(0)
	for _, allowed := range []unix.CPUSet{others, all} {
		if unix.SchedSetaffinity(0, &allowed) != nil {
			continue // the machine has one processor
		}
		if got := c.Complete(); got != allowed.IsSet(0) {
			t.Errorf("on the processors %b, the clock is complete: %t", allowed[0], got)
		}
		var after unix.CPUSet
		if err := unix.SchedGetaffinity(0, &after); err != nil || after != allowed {
			t.Errorf("the thread had the processors %b, and now has %b: %v", allowed[0], after[0], err)
		}
	}
}
