package e2e

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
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
		time.Sleep(10 * time.Second) // the outage itself
		harness.SignalReplica(t, dir, primary, syscall.SIGCONT)
		return -1
	}
	all := []outage{
		{"the primary is killed", 4, kill},
		{"the primary stops for 10 s", 4, pause},
		{"the primary is killed", 7, kill},
		{"the primary stops for 10 s", 7, pause},
	}
	return tier.Stretch(all[:1], all)
}

// While a tree is copied through a kernel mount, the group loses its primary. No call fails, no byte is wrong, and the
// remaining replicas end with the same state. The longest delay of a small write is logged.
func TestAnOutageOfThePrimaryIsSurvived(t *testing.T) {
	tier.Long(t)
	takeTurn(t)
	for _, o := range outages() {
		t.Run(fmt.Sprintf("%s of %d", o.name, o.replicas), func(t *testing.T) {
			s := harness.NewSite(t)
			dir := t.TempDir()
			harness.StartUp(s, dir, "--replicas", strconv.Itoa(o.replicas))
			g := s.Guest()
			mnt := s.Mount(g, harness.Port)
			probe := startProbe(s)
			work := startCopies(s, g, mnt, tier.Stretch("errors", "go/ast"), "copy", busy)
			before := s.Status(dir)

			gone := o.happen(t, s, dir, before.Primary)
			harness.Await(t, "another view", func() bool { return s.Status(dir).View != before.View }, func() string { return fmt.Sprintf("%+v", s.Status(dir)) })
			work.stop()
			writes := probe()
			work.compare()
			var except []uint32
			if gone >= 0 {
				except = append(except, uint32(gone))
			}
			after := s.AwaitEqualRoots(dir, except...)
			if after.View == before.View {
				t.Errorf("the view is still %d", after.View)
			}
			writes.within(t, pauseMax)
			logFault(t, o.name, o.replicas, "longest_pause_ms", writes.longest.Milliseconds(), "small_writes", writes.calls, "view_before", before.View, "view", after.View)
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

// probed is what a probe has measured.
type probed struct {
	calls          int
	longest, total time.Duration
}

// within checks the longest write. The limit is for a machine on which a write takes up to 5 ms.
// On a slower or busier one it grows in proportion.
func (p probed) within(t testing.TB, limit time.Duration) {
	t.Helper()
	usual := (p.total - p.longest) / time.Duration(max(1, p.calls-1))
	if limit = max(limit, time.Duration(limit.Milliseconds()/5)*usual); p.longest > limit {
		t.Errorf("a small write took %v, longer than %v; the others took %v on average", p.longest, limit, usual)
	}
}

// startProbe keeps writing to one file through the gateway, until stop is called or the test ends.
func startProbe(s *harness.Site) (stop func() probed) {
	s.T.Helper()
	root, c := s.MountLibrary(s.Addr(harness.Port))
	file, err := c.WriteFile(s.T.Context(), root, "probe", nil, 0o644)
	kit.Must(s.T, err)
	ctx, cancel := context.WithCancel(s.T.Context())
	result := make(chan probed, 1)
	go func() {
		var p probed
		// Writes without a break would slow down the work that they watch.
		for pace := time.Tick(tier.Stretch(50*time.Millisecond, 10*time.Millisecond)); ctx.Err() == nil; <-pace {
			began := time.Now()
			if _, err := c.Write(s.T.Context(), file, 0, fmt.Appendf(nil, "%08d", p.calls), nfs3.FileSync); err != nil {
				s.T.Errorf("call %d of the probe: %v", p.calls, err)
				break
			}
			took := time.Since(began)
			p = probed{p.calls + 1, max(p.longest, took), p.total + took}
		}
		result <- p
		close(result)
	}()
	stop = func() probed {
		cancel()
		return harness.Receive(s.T, "the last call of the probe", result)
	}
	s.T.Cleanup(func() { stop() })
	return stop
}
