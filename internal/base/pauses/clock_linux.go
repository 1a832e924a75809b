package pauses

import (
	"runtime"
	"sync"
	"sync/atomic"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Clock is monotonic, and counts nanoseconds. It is safe for concurrent use.
type Clock struct {
	guest   bool
	version *atomic.Uint32 // of KVM's page; nil: there is none
	skip    int64

	mu      sync.Mutex
	seen    uint32 // the version
	skipped int64
}

// NewClock returns the machine's clock, or nil in a sandbox that has none. The length of a pause is
// unknown, so each one that the clock notices counts as skip nanoseconds.
func NewClock(skip int64) *Clock {
	if sinceBoot() == 0 {
		return nil
	}
	return &Clock{guest: isGuest(), version: kvmVersion(), skip: skip}
}

func sinceBoot() int64 {
	var t unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_BOOTTIME, &t) // NewClock has tried it
	return t.Nano()
}

// Now reads the clock.
func (c *Clock) Now() int64 {
	if c.version == nil {
		return sinceBoot()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if version := c.version.Load(); version != c.seen {
		c.seen = version
		c.skipped += c.skip
	}
	return sinceBoot() + c.skipped
}

// Complete reports whether Now will count every pause before this call.
func (c *Clock) Complete() bool {
	if c.version == nil {
		return !c.guest
	}
	return visitFirstProcessor()
}

// visitFirstProcessor runs there for a moment, unless the process is barred from it. An idle processor
// may sleep on after a pause, and KVM rewrites its page only when it wakes.
func visitFirstProcessor() bool {
	if processor() == 0 {
		return true
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	var allowed, first unix.CPUSet
	first.Set(0)
	if unix.SchedGetaffinity(0, &allowed) != nil || !allowed.IsSet(0) {
		return false
	}
	return unix.SchedSetaffinity(0, &first) == nil && unix.SchedSetaffinity(0, &allowed) == nil
}

// processor returns the number of the one on which the thread runs, or -1.
func processor() int32 {
	number := int32(-1)
	_, _, _ = unix.RawSyscall(unix.SYS_GETCPU, uintptr(unsafe.Pointer(&number)), 0, 0)
	return number
}
