package conformance

import (
	"bytes"
	"embed"
	"fmt"
	"testing"
	"time"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/kernelclient"
	"bfsd/internal/test/tier"
	"bfsd/replica/config"
)

// Each script runs in an empty directory, $dir. $scratch is a directory on a local file system, and $size sets the amount of
// work. The output must not depend on the file system.
//
//go:embed testdata/programs
var programScripts embed.FS

// programs lists the scripts with their sizes in the short and long form; 0 leaves a script to
// the third tier. Forks are slow in user-mode Linux.
var programs = []struct {
	name        string
	short, long int
}{
	{"git", 0, 100},
	{"make", 0, 16},
	{"sqlite", 1, 40},
	{"tar", 1, 16},
	{"rsync", 0, 30},
	{"find", 0, 30},
	{"files", 0, 200_000},
	{"stress", 0, 15},
	{"rm", 0, 3000},
}

// TestPrograms runs programs on a kernel mount of four replicas and on the client's own file system, and compares their output.
func TestPrograms(t *testing.T) {
	tier.Long(t)
	s, dir := harness.NewSite(t), t.TempDir()
	harness.StartUp(s, dir)
	c := startClient(t, s.Network, kernelclient.Auto, version42)
	for _, program := range programs {
		t.Run(program.name, func(t *testing.T) {
			size := tier.Stretch(program.short, program.long)
			if size == 0 {
				tier.Hours(t)
				size = max(10, program.long/100)
			}
			c.checkProgram(t, program.name, size)
		})
	}
	if long() {
		checkView(t, s.Status(dir))
	}
}

// checkProgram runs a script on the mount and on the local file system, and compares the output.
func (c *client) checkProgram(t *testing.T, name string, size int) {
	script, err := programScripts.ReadFile("testdata/programs/" + name + ".sh")
	if err != nil {
		t.Fatal(err)
	}
	run := func(parent string) (string, time.Duration) {
		start := time.Now()
		var out bytes.Buffer
		exit, err := c.guest.Script(t.Context(), fmt.Sprintf("set -eu; export LC_ALL=C CC=%s; dir=%s/%s scratch=$(mktemp -d) size=%d\nmkdir $dir\n%s\nrm -rf $scratch $dir",
			tier.Stretch("tcc", "cc"), parent, name, size, script), &out, &out)
		if err != nil {
			t.Fatal(err)
		}
		if exit != 0 {
			t.Fatalf("in %s: exit status %d:\n%s", parent, exit, &out)
		}
		return out.String(), time.Since(start)
	}
	local, localTime := run(c.reference)
	mounted, mountedTime := run(c.mount)
	if local != mounted {
		t.Errorf("output on the mount:\n%s\nand on the local file system:\n%s", mounted, local)
	}
	t.Logf("size %d: %v on the mount, %v on the local file system", size, mountedTime.Round(time.Millisecond), localTime.Round(time.Millisecond))
}

// checkView fails if the replicas have left their first view: without a fault nothing is a reason for it, a busy machine included. A
// disk that stands still for longer than the view-change timeout is a fault.
func checkView(t *testing.T, report harness.Status) {
	t.Helper()
	if len(report.Replicas) == 0 {
		t.Fatalf("the status has no replicas: %+v", report)
	}
	for i, r := range report.Replicas {
		if limit := float64(config.DefaultTunables().ViewChangeTimeoutMS); r.Disk != nil && r.Disk.SyncLongestMs > limit {
			t.Logf("the views are not checked: the disk of replica %d once needed %.0f ms for a sync", i, r.Disk.SyncLongestMs)
			return
		}
	}
	for i, r := range report.Replicas {
		if !r.Up || r.View != 0 {
			t.Errorf("replica %d is not in view 0: %+v", i, r)
		}
	}
}
