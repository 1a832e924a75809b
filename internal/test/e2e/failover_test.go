package e2e

import (
	"fmt"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/kernelclient"
	"bfsd/internal/test/tier"
	"bfsd/replica/config"
	"bfsd/replica/wire"
)

// The front end behind a mount is killed repeatedly, and another takes over its address, while programs create, rename,
// link and remove names. The kernel resends unanswered calls, many of which were executed. No program gets EEXIST or
// ENOENT for its own changes.
func TestAFrontEndFailsOverUnderLoad(t *testing.T) {
	tier.Long(t)
	takeTurn(t)
	for _, version := range []int{3, 4} {
		t.Run(fmt.Sprint("version ", version), func(t *testing.T) { testFailOver(t, version) })
	}
}

func testFailOver(t *testing.T, version int) {
	c := newCluster(harness.NewSite(t)).init("--gateways", "a,b").start()
	g := c.Guest()
	mnt := c.MountBy(version, g, harness.Port)
	churn, times := startChurn(c.Site, g, mnt+"/churn", 8, busy), tier.Stretch(2, 6)
	for i := range wire.ClientID(times) {
		c.gateway.Kill()
		c.startGateway(config.FirstGateway + (i+1)%2)
		churn.awaitRounds(tier.Stretch(8, 16))
	}
	t.Logf("%d rounds with %d fail-overs; sent again: %v", churn.stop(), times, sentAgain(t, g, mnt))
	c.AwaitEqualRoots(c.dir)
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
	takeTurn(t)
	outage, timeo := tier.Stretch(15*time.Second, 70*time.Second), tier.Stretch("timeo=20", "timeo=600") // tenths of a second
	c := newCluster(harness.NewSite(t)).init().start()
	c.gateway.Stop()
	c.startGateway(config.FirstGateway, "--read-timeout", tier.Stretch("2s", "30s"))
	g, threads := c.Guest(), tier.Stretch(4, 8)
	mounts, churns := map[int]string{}, map[int]*load{}
	for _, version := range []int{4, 3} { // sentAgain reads up to the last mount
		mnt, err := g.Mount(t.Context(), kernelclient.MountOptions{Server: c.Host(), Port: harness.Port, Version: version, Extra: []string{timeo}})
		c.must(err)
		mounts[version], churns[version] = mnt, startChurn(c.Site, g, fmt.Sprint(mnt, "/", version), threads, rest())
	}
	harness.SignalReplica(t, c.dir, 1, syscall.SIGSTOP)
	harness.SignalReplica(t, c.dir, 2, syscall.SIGSTOP)
	time.Sleep(outage)
	harness.SignalReplica(t, c.dir, 1, syscall.SIGCONT)
	harness.SignalReplica(t, c.dir, 2, syscall.SIGCONT)
	for version, churn := range churns {
		churn.awaitRounds(2 * threads)
		t.Logf("%d rounds by version %d; without a quorum for %v", churn.stop(), version, outage)
	}
	if len(sentAgain(t, g, mounts[3])) == 0 { // version 4 never repeats a call on one connection
		t.Error("the kernel sent no call again: the outage was too short to show anything")
	}
	c.AwaitEqualRoots(c.dir)
}
