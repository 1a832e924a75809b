package goruntime

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"testing"
	"time"

	"bfsd/internal/test/tier"
)

// Nothing touches the large block, so it takes no memory.
func TestGarbageTakesALimitedPartOfALargeHeap(t *testing.T) {
	tier.Long(t)
	t.Setenv("GOGC", "")
	before := debug.SetGCPercent(garbagePercent)
	defer debug.SetGCPercent(before)
	followHeap(garbagePercent)
	becomes := func(want uint64) {
		t.Helper()
		now := []metrics.Sample{{Name: "/gc/gogc:percent"}}
		for deadline := time.Now().Add(20 * time.Second); now[0].Value.Kind() == metrics.KindBad || now[0].Value.Uint64() != want; metrics.Read(now) {
			if time.Now().After(deadline) {
				t.Fatalf("garbage may take %d %%, want %d", now[0].Value.Uint64(), want)
			}
			runtime.GC()
		}
	}
	func() {
		large := make([]byte, 4*garbageMost)
		becomes(24) // the test's own heap counts, too
		runtime.KeepAlive(large)
	}()
	pages := make([]byte, garbageMost/2)
	becomes(garbagePercent)
	nodes := make([]*byte, len(pages)/2/8)
	becomes(garbagePercent + 33)
	runtime.KeepAlive(pages)
	runtime.KeepAlive(nodes)
	if got := garbageFor(1<<40, 1<<40); got != garbageLeast {
		t.Errorf("garbage may take %d %% of a huge heap, want %d", got, garbageLeast)
	}
}
