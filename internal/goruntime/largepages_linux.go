package goruntime

import (
	"bytes"
	"os"
	"runtime"
	"runtime/debug"

	"golang.org/x/sys/unix"
)

// LargePages has the kernel back the first bytes of the heap with large pages (2 MiB). A server that files are copied to touches new
// memory all the time, and each new page interrupts it: in a virtual machine, copies of large files take up to twice as long with
// pages of 4 KiB. Some distributions do this for all programs, and others, such as Ubuntu, only on request.
//
// It allocates that much, which makes the runtime map the addresses, and frees it again: no memory is in use before the heap needs it.
func LargePages(heap int) {
	if !plentyOfAddresses() {
		return
	}
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // collections of the growing heap would delay the server's start
	// A small first piece covers what the runtime has mapped already. No piece is huge, because the runtime clears all of one that
	// begins in used memory.
	const first, largest = 4 << 20, 32 << 20
	var pieces [][]byte
	for done := 0; done < heap; {
		piece := make([]byte, min(max(done, first), largest, heap-done))
		_ = unix.Madvise(piece, unix.MADV_HUGEPAGE) // an error means that this kernel has no large pages
		pieces, done = append(pieces, piece), done+len(piece)
	}
	runtime.KeepAlive(pieces)
	debug.FreeOSMemory()
}

// plentyOfAddresses reports whether addresses cost nothing. Otherwise the runtime would end the process when it gets none.
func plentyOfAddresses() bool {
	const strict = "2" // the kernel counts addresses as memory in use
	policy, err := os.ReadFile("/proc/sys/vm/overcommit_memory")
	var limit unix.Rlimit
	return err == nil && string(bytes.TrimSpace(policy)) != strict && unix.Getrlimit(unix.RLIMIT_AS, &limit) == nil && limit.Cur == unix.RLIM_INFINITY
}
