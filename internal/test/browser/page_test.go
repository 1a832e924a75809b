package browser

import (
	"fmt"
	"path/filepath"
	"syscall"
	"testing"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/tier"
)

// The status page is right in normal operation and while the primary is down: it shows the failed replica, the new
// primary and view, and the events. It works under its own Content-Security-Policy without errors.
func TestTheStatusPageIsRightDuringACrashOfThePrimary(t *testing.T) {
	tier.Long(t)
	b := openBrowser(t)
	s := harness.Local(t)
	dir := t.TempDir()
	front, status := s.Addr(harness.FreePort(t)), s.Addr(harness.FreePort(t))
	s.Start("up", "--dir", dir, "--nfs", front, "--status", status, "--durability", "os")
	for _, name := range []string{"before-upgrade", "end-of-quarter"} {
		s.Run("snapshot", "create", name, "--config", filepath.Join(dir, "cluster.toml"))
	}
	work(t, front)
	b.open("http://" + status + "/")
	const healths = `[...document.querySelectorAll("#replicas tr")].map(r => r.children[2].innerText).join(" ")`
	b.await("four good replicas", healths+` === Array(4).fill("good").join(" ")`)
	b.await("the verdict", `document.querySelector("#verdict.good")?.innerText.startsWith("Good: 4 of 4 replicas work, 1 more may fail.")`)
	b.await("throughput and latency over time", `["throughput", "latency", "calls", "times"].every(id => document.querySelector("#" + id + " polyline")?.points.length > 3)`)

	b.await("how full the file system is", `/^\d.* of .* used \(0 %\), .* files and directories; .* in \d+ snapshots$/.test(document.querySelector("#room").innerText)`)

	b.await("the hosts", fmt.Sprintf(`[...document.querySelectorAll("#replicas .host")].filter(c => c.innerText.startsWith(%q)).length === 4`, s.Host()))
	b.await("the gateway", fmt.Sprintf(`/^gateway\tconnected\t.+\t%s\tits own machine\t0 1 2 3/.test(document.querySelector("#gateways").innerText)`, front))
	b.await("the gateway's cache", `/\t[1-9]\d* %\t\d+$/.test(document.querySelector("#gateways tr").innerText)`)
	b.await("the busiest machine", `/^gateway\t[\d.]+\t[1-9]/.test(document.querySelector("#busiest").innerText)`)
	b.await("the snapshots", `/end-of-quarter.*before-upgrade/s.test(document.querySelector("#snapshots").innerText)`)

	// On a busy machine the group may have left view 0 already, and may change views again.
	before := s.Status(dir)
	dead := before.Primary
	var left []string
	for i := range uint32(4) {
		if i != dead {
			left = append(left, fmt.Sprint(i))
		}
	}
	others := left[0] + ", " + left[1] + " and " + left[2]
	harness.SignalReplica(t, dir, dead, syscall.SIGKILL)
	b.await("the dead primary", fmt.Sprintf(`document.querySelector('#replicas tr[data-replica="%d"] .health')?.innerText === "down"`, dead))
	b.await("the verdict", fmt.Sprintf(`/^Degraded: 3 of 4 replicas work, as many as are needed. Replica %d does not answer.$/.test(document.querySelector("#verdict.degraded")?.innerText)`, dead))
	b.await("doctor's advice, before all else", fmt.Sprintf(`/replica %d: nobody listens at .*Start it: .*bfsd replica .* --id %[1]d/s.test(document.querySelector("main > :first-child li.wrong")?.innerText)`, dead))
	var after harness.Status
	harness.Await(t, "another primary", func() bool { after = s.Status(dir); return after.Primary != dead && after.View > before.View }, func() string { return fmt.Sprintf("%+v", after) })
	b.await("its successor", fmt.Sprintf(`document.querySelector("#replicas tr.primary.up")?.dataset.replica !== "%d" && document.querySelectorAll("#replicas tr.primary").length === 1`, dead))
	timeline := `document.querySelector("#timeline").innerText`
	b.await("the timeline to tell of the new view", fmt.Sprintf(timeline+`.includes("view %d began, replica %d leads (reported by replicas %s)")`, after.View, after.Primary, others))
	b.await("the timeline to tell why", fmt.Sprintf(`/new primary \(view %d\): (the primary could not be reached|a request waited|a proposal was not agreed)/.test(`+timeline+`)`, after.View))
	b.await("the timeline to tell of the lost links", fmt.Sprintf(timeline+`.includes("replicas %s lost the connection to replica %d")`, others, dead))
	b.await("plain words", `!/dial tcp|_primary|f\+1/.test(document.body.innerText)`)
	if path := *screenshotFile; path != "" {
		b.screenshot(path, dir)
	}
	b.checkNoComplaints()
}
