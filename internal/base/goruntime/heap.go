package goruntime

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
)

// The heap of a server is mostly pages of files, which the garbage collector need not look into.
// Collections are therefore cheap, and rare ones only cost memory: garbage may take half of what is
// in use instead of all of it, Go's default. In a large heap half would be a lot of memory, so
// there garbage takes garbageMost, or garbageLeast if that is more.
const (
	garbagePercent = 50
	garbageLeast   = 10 // percent
	garbageMost    = 512 << 20
	// HeapHeadroom makes a server allocate 16 MiB at least between two collections. With a small
	// file system there would be one every few hundred calls. More headroom costs time: each page
	// that the heap touches for the first time is a page fault.
	HeapHeadroom = 32 << 20
)

// Headroom sets up the garbage collector, unless the user has done so, and enlarges the heap until
// it is released. Nothing touches that memory, so it stays virtual.
func Headroom() (release func()) {
	AllowGarbage(garbagePercent)
	followHeap(garbagePercent)
	// Go clears a whole allocation if any of its pages was in use before.
	const piece = 1 << 20
	pieces := make([][]byte, HeapHeadroom/piece)
	for i := range pieces {
		pieces[i] = make([]byte, piece)
	}
	return func() { runtime.KeepAlive(pieces) }
}

// AllowGarbage sets how much garbage may pile up, in percent of what is in use, unless the user has
// set it.
func AllowGarbage(percent int) {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(percent)
	}
}

// followHeap looks at the heap after each collection, and adapts how much garbage may pile up until
// the next one.
func followHeap(percent int) {
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/heap:bytes"}}
	metrics.Read(live)
	if now := garbageFor(live[0].Value.Uint64(), live[1].Value.Uint64()); now != percent {
		AllowGarbage(now)
		percent = now
	}
	runtime.AddCleanup(new(*byte), followHeap, percent) // runs after the next collection
}

// garbageFor is how much garbage may pile up in a heap with so many bytes in use, in percent of
// them. Collections take their time for the bytes with pointers, which with small files are most. So
// as many bytes of garbage come on top.
func garbageFor(live, scanned uint64) int {
	live = max(live, 1)
	return int(min(max(garbageMost*100/live, garbageLeast), garbagePercent+min(scanned, live)*100/live))
}
