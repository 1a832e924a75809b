package goruntime

import (
	"os"
	"regexp"
	"runtime"
	"runtime/debug"
	"strconv"
	"testing"
	"unsafe"
)

// sink keeps objects on the heap.
var sink [16][]byte

// New objects lie in memory for which large pages were requested, once small gaps below it are full.
func TestTheHeapGetsLargePages(t *testing.T) {
	if _, err := os.Stat("/sys/kernel/mm/transparent_hugepage"); err != nil {
		t.Skip("this kernel has no large pages")
	}
	if !plentyOfAddresses() {
		t.Skip("addresses are scarce here")
	}
	LargePages(256 << 20)
	runtime.GC()
	for i := range sink {
		sink[i] = make([]byte, 1<<20)
	}
	at := uint64(uintptr(unsafe.Pointer(&sink[len(sink)-1][0])))
	maps, err := os.ReadFile("/proc/self/smaps")
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range regexp.MustCompile(`(?ms)^([0-9a-f]+)-([0-9a-f]+) .*?^VmFlags:([^\n]*)`).FindAllSubmatch(maps, -1) {
		from, _ := strconv.ParseUint(string(m[1]), 16, 64)
		to, _ := strconv.ParseUint(string(m[2]), 16, 64)
		if from <= at && at < to {
			if !regexp.MustCompile(`\bhg\b`).Match(m[3]) {
				t.Errorf("the memory of a new object has the flags%s, want hg among them", m[3])
			}
			return
		}
	}
	t.Fatalf("no mapping has the address %#x", at)
}

// A server that starts beside others takes their processor time, so one collection must do. The collector's setting stays as it is.
func TestLargePagesCostOneCollection(t *testing.T) {
	const percent = 70
	defer debug.SetGCPercent(debug.SetGCPercent(percent))
	runtime.GC() // ends any collection that is under way
	var before, after debug.GCStats
	debug.ReadGCStats(&before)
	LargePages(256 << 20)
	debug.ReadGCStats(&after)
	if n := after.NumGC - before.NumGC; n > 1 {
		t.Errorf("%d collections, want one", n)
	}
	if got := debug.SetGCPercent(percent); got != percent {
		t.Errorf("the collector's setting is %d afterwards, want %d", got, percent)
	}
}
