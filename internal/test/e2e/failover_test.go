package e2e

import (
	"bytes"
	_ "embed"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/kernelclient"
	"bfsd/internal/test/tier"
	"bfsd/nfs/nfs3"
)

//go:embed testdata/churn.py
var churnScript string

// startChurn runs churn.py in the mount. stop ends it and returns the number of rounds.
func startChurn(s *harness.Site, g *kernelclient.Guest, mnt string, threads int) (stop func() (rounds int), failed <-chan error) {
	s.T.Helper()
	done := make(chan error, 1)
	var out bytes.Buffer
	go func() {
		job := kernelclient.Job{Args: []string{"python3", "-c", churnScript, mnt, strconv.Itoa(threads)}}
		exit, err := g.Exec(s.T.Context(), job, &out, &out)
		if err == nil && exit != 0 {
			err = fmt.Errorf("it ended with %d", exit)
		}
		done <- err
	}()
	return func() int {
		s.T.Helper()
		c := s.Library(net.JoinHostPort(s.Host(), strconv.Itoa(harness.Port)))
		root, err := c.Mount(s.T.Context(), "/")
		if err == nil {
			_, err = c.Create(s.T.Context(), root, "stop", nfs3.Guarded, nfs3.Sattr{})
		}
		if err != nil {
			s.T.Fatal(err)
		}
		if err := <-done; err != nil {
			s.T.Fatalf("making and removing names: %v:\n%s", err, &out)
		}
		lines := strings.Fields(out.String())
		rounds, err := strconv.Atoi(lines[0])
		if err != nil || len(lines) != 2 || lines[1] != "done" {
			s.T.Fatalf("it printed %q", out.String())
		}
		return rounds
	}, done
}

// awaitProgress waits until the group has executed n more requests.
func awaitProgress(s *harness.Site, dir string, n uint64, failed <-chan error) {
	s.T.Helper()
	executed := func() (most uint64) {
		for _, r := range s.Status(dir).Replicas {
			most = max(most, r.Executed)
		}
		return most
	}
	first := executed()
	harness.Await(s.T, "the load to go on", func() bool {
		select {
		case err := <-failed:
			s.T.Fatalf("making and removing names ended early: %v", err)
		default:
		}
		return executed() >= first+n
	}, func() string { return fmt.Sprintf("%d executed, want %d more than %d", executed(), n, first) })
}

// The front end behind a mount is killed repeatedly, and another takes over its address, while programs create, rename,
// link and remove names. The kernel resends unanswered calls, many of which were executed. No program gets EEXIST or
// ENOENT for its own changes.
func TestAFrontEndFailsOverUnderLoad(t *testing.T) {
	tier.Long(t)
	for _, version := range []int{3, 4} {
		t.Run(fmt.Sprint("version ", version), func(t *testing.T) { testFailOver(t, version) })
	}
}

func testFailOver(t *testing.T, version int) {
	s := harness.NewSite(t)
	dir := s.Cluster()
	front := s.Gateway(dir, 100)
	g := s.Guest()
	mnt := s.MountBy(version, g, harness.Port)
	stop, failed := startChurn(s, g, mnt, 8)
	times := 3
	if os.Getenv("BFSD_LONG_TESTS") != "" {
		times = 20
	}
	for i := range times {
		awaitProgress(s, dir, 100, failed)
		front.Kill()
		front = s.Gateway(dir, 100+(i+1)%2)
	}
	awaitProgress(s, dir, 100, failed)
	t.Logf("%d rounds with %d fail-overs; sent again: %v", stop(), times, sentAgain(t, g, mnt))
	s.AwaitEqualRoots(dir)
}

// sentAgain returns, for each NFS procedure, how many calls the kernel has retransmitted.
func sentAgain(t *testing.T, g *kernelclient.Guest, mnt string) map[string]int {
	t.Helper()
	again := map[string]int{}
	_, operations, _ := strings.Cut(harness.RunScript(t, g, "sed -n '\\| "+mnt+" |,$p' /proc/self/mountstats"), "per-op statistics")
	for line := range strings.Lines(operations) {
		f := strings.Fields(line)
		if len(f) < 4 || !strings.HasSuffix(f[0], ":") {
			continue
		}
		calls, err1 := strconv.Atoi(f[1])
		sent, err2 := strconv.Atoi(f[2])
		if err1 == nil && err2 == nil && sent > calls {
			again[strings.TrimSuffix(f[0], ":")] = sent - calls
		}
	}
	return again
}

// Two of four replicas stop, so nothing can be executed. The outage outlasts the front end's timeout for reads and the
// kernel's retransmission timeout. The mount blocks, and continues without an error once the replicas are back.
func TestAMountWaitsWhileThereIsNoQuorum(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := harness.NewSite(t)
	dir := s.Cluster()
	outage, readTimeout, mountOptions := 15*time.Second, "2s", []string{"timeo=20"} // tenths of a second
	if os.Getenv("BFSD_LONG_TESTS") != "" {
		outage, readTimeout, mountOptions = 70*time.Second, "30s", nil // and the kernel's default of 60 s
	}
	s.Gateway(dir, 100, "--read-timeout", readTimeout)
	g := s.Guest()
	mnt, err := g.Mount(t.Context(), kernelclient.MountOptions{Server: s.Host(), Port: harness.Port, Extra: mountOptions})
	if err != nil {
		t.Fatal(err)
	}
	stop, failed := startChurn(s, g, mnt, 8)
	awaitProgress(s, dir, 100, failed)
	harness.SignalReplica(t, dir, 1, syscall.SIGSTOP)
	harness.SignalReplica(t, dir, 2, syscall.SIGSTOP)
	healed := time.NewTimer(outage) // the outage itself
	defer healed.Stop()
	select {
	case <-healed.C:
	case err := <-failed:
		t.Errorf("making and removing names ended while there was no quorum: %v", err)
	}
	harness.SignalReplica(t, dir, 1, syscall.SIGCONT)
	harness.SignalReplica(t, dir, 2, syscall.SIGCONT)
	awaitProgress(s, dir, 100, failed)
	again := sentAgain(t, g, mnt)
	if len(again) == 0 {
		t.Error("the kernel sent no call again: the outage was too short to show anything")
	}
	t.Logf("%d rounds; without a quorum for %v; sent again: %v", stop(), outage, again)
	s.AwaitEqualRoots(dir)
}
