package e2e

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"bfsd/fsstate"
	"bfsd/fsstate/fsop"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kernelclient"
	"bfsd/internal/test/tier"
)

// startWithVolumes starts a cluster with so many empty directories in /volumes.
func startWithVolumes(b *testing.B, volumes int) *cluster {
	c := startFilled(b, 4<<30, func(_ *cluster, state *fsstate.FS) {
		now := fsop.Time(time.Now().UnixNano()) - fsop.Day
		mkdir := func(dir fsop.Handle, name string) fsop.Handle {
			r := state.Apply(&fsop.Op{Args: &fsop.Mkdir{Dir: dir, Name: name}}, now)
			if r.Code() != fsop.OK {
				b.Fatalf("making %s: status %d", name, r.Code())
			}
			return r.(*fsop.CreateResult).Object
		}
		parent := mkdir(state.Apply(&fsop.Op{Args: &fsop.Resolve{}}, now).(*fsop.LookupResult).Object, "volumes")
		for i := range volumes {
			mkdir(parent, fmt.Sprint(i))
		}
	})
	c.bfsd("snapshot schedule --off")
	return c
}

// serversCPU returns the CPU seconds that the replicas and the gateway have used so far.
func (c *cluster) serversCPU() float64 {
	seconds := processorTime(c.T, c.gateway.Cmd.Process.Pid)
	for _, replica := range c.running {
		seconds += processorTime(c.T, replica.Cmd.Process.Pid)
	}
	return seconds
}

// andrewIn makes a directory, and returns a function that runs the Andrew benchmark there by NFS 4.2.
func (c *cluster) andrewIn(dir string) (run func() error) {
	guest := c.Guest()
	dir = c.Mount(guest, harness.Port) + dir
	harness.RunScript(c.T, guest, "mkdir "+dir)
	return func() error {
		_, err := guest.Output(c.T.Context(), kernelclient.Job{Args: []string{c.program, "bench", "--scale", "2", "--runs", "1", dir}})
		return err
	}
}

// BenchmarkAndrewInsideQuotas compares the servers' CPU time in two clusters with the same files, on
// disk. One has no quotas. The other has BFSD_SIZE, and three of them lie above the benchmark. Both
// run at the same time, so that other work on the machine disturbs them alike.
func BenchmarkAndrewInsideQuotas(b *testing.B) {
	const project = "/volumes/0/project"
	volumes := tier.Size(b, 10_000)
	free, limited := startWithVolumes(b, volumes), startWithVolumes(b, volumes)
	runFree, runLimited := free.andrewIn(project), limited.andrewIn(project)
	limited.bfsd("quota set --dir /volumes --max-bytes 3GiB")
	limited.bfsd("quota set --each /volumes --max-bytes 2GiB")
	limited.bfsd("quota set --max-bytes 1GiB --dir", project)
	if got := len(limited.quotas()); got != volumes+2 {
		b.Fatalf("there are %d quotas, want %d", got, volumes+2)
	}
	runBoth := func() (freeSeconds, limitedSeconds float64) {
		freeBefore, limitedBefore := free.serversCPU(), limited.serversCPU()
		var both errgroup.Group
		both.Go(runFree)
		both.Go(runLimited)
		harness.Must(b, both.Wait())
		return free.serversCPU() - freeBefore, limited.serversCPU() - limitedBefore
	}
	runBoth() // warms the caches

	var freeSum, limitedSum float64
	var ratios []float64
	for b.Loop() {
		freeSeconds, limitedSeconds := runBoth()
		freeSum += freeSeconds
		limitedSum += limitedSeconds
		ratios = append(ratios, limitedSeconds/freeSeconds)
	}
	slices.Sort(ratios)
	b.Logf("the ratios of the pairs: %.3f", ratios)
	b.ReportMetric(freeSum/float64(b.N), "free-cpu-s")
	b.ReportMetric(limitedSum/float64(b.N), "limited-cpu-s")
	b.ReportMetric(limitedSum/freeSum, "ratio")
	b.ReportMetric(0, "ns/op") // it would include both clusters
}

// BenchmarkQuotaOnColdFiles limits a directory with BFSD_SIZE files on cold replicas, beside a busy
// writer.
func BenchmarkQuotaOnColdFiles(b *testing.B) {
	c := startWithHomes(b, tier.Size(b, 200_000))
	var longest, counting time.Duration
	for b.Loop() {
		c.forgetFiles()
		calls, stop := c.Load(c.nfs, 0) // the first writes wait for the restarted replicas
		harness.Await(b, "the first writes", func() bool { return calls.Load() > 20 }, c.gateway.Output.String)
		stop()

		_, stop = c.Load(c.nfs, 0)
		began := time.Now()
		c.bfsd("quota set --dir /home --max-bytes 1TiB")
		counting += time.Since(began)
		longest = max(longest, stop())
		c.quotaEqualsDu("/home")
		c.bfsd("quota off")
	}
	b.ReportMetric(counting.Seconds()/float64(b.N), "count-s")
	b.ReportMetric(longest.Seconds(), "longest-write-s")
	b.ReportMetric(0, "ns/op") // it would include the restarts
}
