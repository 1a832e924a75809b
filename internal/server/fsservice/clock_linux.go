package fsservice

import (
	"time"

	"golang.org/x/sys/unix"
)

// Now is the time of day for files. Like local file systems it uses the clock's last tick, as time(2) does. With a
// finer time, a program that creates a file and then calls time(2) would find the file in the future.
func Now() time.Time {
	var ts unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_REALTIME_COARSE, &ts); err != nil {
		return time.Now() // before Linux 2.6.32
	}
	return time.Unix(ts.Unix())
}
