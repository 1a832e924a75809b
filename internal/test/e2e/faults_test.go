package e2e

import (
	"context"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"bfsd/internal/nfsclient"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/tier"
	"bfsd/nfs/nfs3"
)

// outage is a failure of one replica while users work. It returns the replica that does not come back, or -1.
type outage struct {
	name     string
	replicas int
	happen   func(t *testing.T, s *harness.Site, dir string, primary uint32) (gone int)
}

// pauseMax is the longest delay of a small write when the primary fails, with the default timers: the client's, the
// backups' and the new view's.
const pauseMax = 2 * time.Second

func outages() []outage {
	kill := func(t *testing.T, _ *harness.Site, dir string, primary uint32) int {
		t.Helper()
		harness.SignalReplica(t, dir, primary, syscall.SIGKILL)
		return int(primary)
	}
	pause := func(t *testing.T, _ *harness.Site, dir string, primary uint32) int {
		t.Helper()
		harness.SignalReplica(t, dir, primary, syscall.SIGSTOP)
		resume := time.NewTimer(10 * time.Second) // the outage itself
		defer resume.Stop()
		<-resume.C
		harness.SignalReplica(t, dir, primary, syscall.SIGCONT)
		return -1
	}
	all := []outage{{"the primary is killed", 4, kill}}
	if os.Getenv("BFSD_LONG_TESTS") != "" {
		all = append(all, outage{"the primary stops for 10 s", 4, pause}, outage{"the primary is killed", 7, kill}, outage{"the primary stops for 10 s", 7, pause})
	}
	return all
}

// While a tree is copied through a kernel mount, the group loses its primary. No call fails, no byte is wrong, and the
// remaining replicas end with the same state. The longest delay of a small write is logged.
func TestAnOutageOfThePrimaryIsSurvived(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for _, o := range outages() {
		t.Run(fmt.Sprintf("%s of %d", o.name, o.replicas), func(t *testing.T) {
			s := harness.NewSite(t)
			dir := t.TempDir()
			s.Start(harness.UpArgs(dir, s.Host(), "--durability", "memory", "--replicas", strconv.Itoa(o.replicas))...)
			g := s.Guest()
			mnt := s.Mount(g, harness.Port)
			probe := startProbe(s)
			work := startCopies(s, g, mnt, "go/ast", "copy")
			before := s.Status(dir)
			harness.Await(t, "the copy to be under way", func() bool {
				return s.Status(dir).Replicas[before.Primary].Executed > before.Replicas[before.Primary].Executed+100
			}, func() string { return fmt.Sprintf("%+v", s.Status(dir)) })

			gone := o.happen(t, s, dir, before.Primary)
			harness.Await(t, "another view", func() bool { return s.Status(dir).View != before.View }, func() string { return fmt.Sprintf("%+v", s.Status(dir)) })
			copies := work.stop()
			pause, calls := probe()
			if err := g.Unmount(t.Context(), mnt); err != nil {
				t.Fatal(err)
			}
			mnt = s.Mount(g, harness.Port)
			work.compare(mnt, copies)
			var except []uint32
			if gone >= 0 {
				except = append(except, uint32(gone))
			}
			after := s.AwaitEqualRoots(dir, except...)
			if after.View == before.View {
				t.Errorf("the view is still %d", after.View)
			}
			if pause > pauseMax {
				t.Errorf("a small write took %v, longer than %v", pause, pauseMax)
			}
			logFault(t, o.name, o.replicas, "longest_pause_ms", pause.Milliseconds(), "small_writes", calls, "view_before", before.View, "view", after.View)
		})
	}
}

// logFault logs a fault test's result in one line, in a format that can be searched across all of them: names and
// values follow the scenario.
func logFault(t testing.TB, scenario string, replicas int, measured ...any) {
	t.Helper()
	var line strings.Builder
	for i := 0; i+1 < len(measured); i += 2 {
		fmt.Fprintf(&line, " %v=%v", measured[i], measured[i+1])
	}
	t.Logf("FAULT scenario=%q n=%d%s", scenario, replicas, &line)
}

// startProbe writes to one file through the gateway, a hundred times a second, until the returned function is called. That returns
// the longest call and their number.
func startProbe(s *harness.Site) (stop func() (longest time.Duration, calls int)) {
	s.T.Helper()
	c := s.Library(net.JoinHostPort(s.Host(), strconv.Itoa(harness.Port)))
	root, err := c.Mount(s.T.Context(), "/")
	if err != nil {
		s.T.Fatal(err)
	}
	file, err := c.WriteFile(s.T.Context(), root, "probe", nil, 0o644)
	if err != nil {
		s.T.Fatal(err)
	}
	ctx, cancel := context.WithCancel(s.T.Context())
	ended := make(chan struct{})
	var longest time.Duration
	calls := 0
	go func() {
		defer close(ended)
		pace := time.NewTicker(10 * time.Millisecond) // writes without a break would slow down the work that they watch
		defer pace.Stop()
		for ctx.Err() == nil {
			<-pace.C
			began := time.Now()
			if err := probeOnce(s.T.Context(), c, file, calls); err != nil {
				s.T.Errorf("call %d of the probe: %v", calls, err)
				return
			}
			longest = max(longest, time.Since(began))
			calls++
		}
	}()
	return func() (time.Duration, int) {
		cancel()
		<-ended
		return longest, calls
	}
}

func probeOnce(ctx context.Context, c *nfsclient.Client, file nfs3.FH, i int) error {
	_, err := c.Write(ctx, file, 0, fmt.Appendf(nil, "%08d", i), nfs3.FileSync)
	return err
}
