package e2e

import (
	"fmt"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/tier"
	"bfsd/nfs/nfs3"
)

// Local file systems use the time of the clock's last tick, as time(2) returns it. So must ours: a program that creates
// a file and then reads the clock must not find the file in the future.
func TestFilesGetTheTimeThatProgramsAreTold(t *testing.T) {
	tier.Slow(t)
	told := func() time.Time {
		var ts unix.Timespec
		if err := unix.ClockGettime(unix.CLOCK_REALTIME_COARSE, &ts); err != nil {
			t.Fatal(err)
		}
		return time.Unix(ts.Unix())
	}
	for _, args := range [][]string{{"plain"}, {"up", "--dir", t.TempDir()}} {
		t.Run(args[0], func(t *testing.T) {
			s := harness.Local(t)
			addr := s.Addr(harness.FreePort(t))
			s.Start(append(args, "--nfs", addr)...)
			root, c := harness.MountLibrary(t, addr)
			for i := range 20 {
				before := told()
				made, err := c.Create(t.Context(), root, fmt.Sprint(i), nfs3.Guarded, nfs3.Sattr{})
				if err != nil {
					t.Fatal(err)
				}
				// Changes in the same tick differ by a nanosecond, so compare microseconds.
				at, after := time.Unix(int64(made.Attr.Mtime.Sec), int64(made.Attr.Mtime.Nsec)).Truncate(time.Microsecond), told()
				if at.Before(before.Truncate(time.Microsecond)) || at.After(after) {
					t.Fatalf("file %d was modified at %v; time(2) told %v before it was made, and %v after", i, at, before, after)
				}
			}
		})
	}
}
