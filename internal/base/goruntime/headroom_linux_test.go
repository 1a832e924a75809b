package goruntime

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"testing"
)

func resident(t *testing.T) int {
	t.Helper()
	text, err := os.ReadFile("/proc/self/statm")
	if err != nil {
		t.Fatal(err)
	}
	var size, pages int
	if _, err := fmt.Sscan(string(text), &size, &pages); err != nil {
		t.Fatal(err)
	}
	return pages * os.Getpagesize()
}

var garbage []byte

func TestTheHeadroomStaysVirtualAfterACollection(t *testing.T) {
	const child = "BFSD_NEW_HEAP"
	if os.Getenv(child) == "" {
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run", t.Name())
		cmd.Env = append(os.Environ(), child+"=1")
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		return
	}
	runtime.GC() // the collector's own memory must lie below the garbage
	garbage = make([]byte, 2<<20)
	runtime.KeepAlive(garbage)
	garbage = nil
	runtime.GC()
	before := resident(t)
	defer Headroom()()
	if grown := resident(t) - before; grown > HeapHeadroom/2 {
		t.Errorf("the headroom takes %d MiB", grown>>20)
	}
}
