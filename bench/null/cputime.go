package main

import (
	"fmt"
	"time"

	"golang.org/x/sys/unix"
)

// cpuTime is the processor time of a process so far: user and system mode, all threads, ended ones included
// (clock_getcpuclockid(3); this is how Linux encodes a process's clock id).
func cpuTime(pid int) (time.Duration, error) {
	const schedClock, pidMax = 2, 1 << 22
	if pid < 1 || pid > pidMax {
		return 0, fmt.Errorf("reading the processor time of process %d: there is no such process", pid)
	}
	var t unix.Timespec
	if err := unix.ClockGettime(int32(^pid<<3|schedClock), &t); err != nil {
		return 0, fmt.Errorf("reading the processor time of process %d: %w", pid, err)
	}
	return time.Duration(t.Nano()), nil
}
