package e2e

import (
	"fmt"
	"strconv"
	"syscall"
	"testing"
	"time"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/tier"
)

// outage is a failure of one replica while users work. It returns the replica that does not come back, or -1.
type outage struct {
	name     string
	replicas int
	happen   func(t *testing.T, s *harness.Site, dir string, primary uint32) (gone int)
}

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
// remaining replicas end with the same state.
func TestAnOutageOfThePrimaryIsSurvived(t *testing.T) {
	tier.Check(t)
	takeTurn(t)
	for _, o := range outages() {
		t.Run(fmt.Sprintf("%s of %d", o.name, o.replicas), func(t *testing.T) {
			s := harness.NewSite(t)
			dir := t.TempDir()
			harness.StartUp(s, dir, "--replicas", strconv.Itoa(o.replicas))
			g := s.Guest()
			mnt := s.Mount(g, harness.Port)
			work := startCopies(s, g, mnt, tier.Stretch("errors", "go/ast"), "copy", busy)
			before := s.Status(dir)

			gone := o.happen(t, s, dir, before.Primary)
			harness.Await(t, "another view", func() bool { return s.Status(dir).View != before.View }, func() string { return fmt.Sprintf("%+v", s.Status(dir)) })
			work.stop()
			work.compare()
			var except []uint32
			if gone >= 0 {
				except = append(except, uint32(gone))
			}
			after := s.AwaitEqualRoots(dir, except...)
			if after.View == before.View {
				t.Errorf("the view is still %d", after.View)
			}
		})
	}
}
