package e2e

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"bfsd/fsstate"
	"bfsd/fsstate/fsop"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
)

// startWithHomes starts a cluster with so many small files: 100 in a directory, and 10,000 of a user.
func startWithHomes(b *testing.B, files int) *cluster {
	return startFilled(b, 64<<20+uint64(files)*5000, func(_ *cluster, state *fsstate.FS) {
		now := fsop.Time(time.Now().UnixNano()) - fsop.Day
		do := func(args fsop.Args) fsop.Result {
			r := state.Apply(&fsop.Op{Args: args}, now)
			if r.Code() != fsop.OK {
				b.Fatalf("%v: status %d", args.Kind(), r.Code())
			}
			return r
		}
		made := func(args fsop.Args) fsop.Handle { return do(args).(*fsop.CreateResult).Object }
		home := made(&fsop.Mkdir{Dir: do(&fsop.Resolve{}).(*fsop.LookupResult).Object, Name: "home"})
		var user, project fsop.Handle
		for i := range files {
			name, owner := fmt.Sprint(i), fsop.SetAttrs{UID: new(uint32(1000 + i/10_000))}
			if i%10_000 == 0 {
				user = made(&fsop.Mkdir{Dir: home, Name: name, Set: owner})
			}
			if i%100 == 0 {
				project = made(&fsop.Mkdir{Dir: user, Name: name, Set: owner})
			}
			do(&fsop.Write{Object: made(&fsop.Create{Dir: project, Name: name, Set: owner}), Data: []byte(name)})
		}
	})
}

// forgetFiles empties the replicas' caches, and the kernel's cache of their stores.
func (c *cluster) forgetFiles() {
	c.emptyCaches()
	c.must(filepath.WalkDir(c.dir, func(path string, _ fs.DirEntry, _ error) error {
		f, err := os.Open(path)
		if os.IsNotExist(err) { // a compaction has removed it
			return nil
		}
		c.must(err)
		defer f.Close()
		return unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED)
	}))
}

// peakMiB returns the most memory that a process has had so far, 0 once it has ended.
func peakMiB(t testing.TB, pid int) float64 {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil || !strings.Contains(string(status), "VmHWM:") {
		return 0
	}
	return float64(numberAfter(t, string(status), "VmHWM:")) / 1024
}

// timeDu returns the seconds and the memory of a bfsd du that must find so many files.
func (c *cluster) timeDu(files int) (seconds, mib float64) {
	var out kit.Buffer
	cmd := c.Command(c.T.Context(), "du", "/home", "--json", "--config", c.config())
	cmd.Stdout, cmd.Stderr = &out, os.Stderr
	began := time.Now()
	c.must(cmd.Start())
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	for len(ended) == 0 { // its rusage would have the peak of this process, which has built the state
		mib = max(mib, peakMiB(c.T, cmd.Process.Pid))
		time.Sleep(5 * time.Millisecond)
	}
	seconds = time.Since(began).Seconds()
	c.must(<-ended)
	var du duReport
	c.must(json.Unmarshal([]byte(out.String()), &du))
	if want := 1 + (files+9999)/10_000 + (files+99)/100 + files; du.Total.Files != uint64(want) {
		c.T.Fatalf("bfsd du counts %d files of %d", du.Total.Files, want)
	}
	return seconds, mib
}

// BenchmarkDuAndAMount counts BFSD_SIZE files with bfsd du and with du on a new mount. Each begins
// with cold replicas.
func BenchmarkDuAndAMount(b *testing.B) {
	files := tier.Size(b, 200_000)
	c := startWithHomes(b, files)
	for b.Loop() {
		c.forgetFiles()
		cold, _ := c.timeDu(files)
		warm, _ := c.timeDu(files)
		c.forgetFiles()
		guest := c.Guest()
		mnt := c.Mount(guest, harness.Port)
		began := time.Now()
		out := harness.RunScript(b, guest, "du -sk "+mnt+"/home")
		mounted := time.Since(began).Seconds()
		if numberAfter(b, out, "") < 4*files {
			b.Fatalf("du has missed files: %s", out)
		}
		b.ReportMetric(cold, "cold-s")
		b.ReportMetric(warm, "warm-s")
		b.ReportMetric(mounted, "mount-s")
		b.ReportMetric(mounted/cold, "times-as-fast")
	}
	b.ReportMetric(0, "ns/op") // it would include the restarts
}

// BenchmarkDuOfColdFiles counts BFSD_SIZE files on cold replicas: alone, and beside a busy writer.
func BenchmarkDuOfColdFiles(b *testing.B) {
	files := tier.Size(b, 1_000_000)
	c := startWithHomes(b, files)
	for b.Loop() {
		c.forgetFiles()
		replica := c.running[1].Cmd.Process.Pid
		before := peakMiB(b, replica)
		alone, mib := c.timeDu(files)
		b.ReportMetric(alone, "cold-s")
		b.ReportMetric(mib, "command-MiB")
		b.ReportMetric(peakMiB(b, replica)-before, "replica-growth-MiB")

		c.forgetFiles()
		calls, stop := c.Load(c.nfs, 0) // the first writes wait for the restarted replicas
		harness.Await(b, "the first writes", func() bool { return calls.Load() > 20 }, c.gateway.Output.String)
		stop()
		_, stop = c.Load(c.nfs, 0)
		beside, _ := c.timeDu(files)
		b.ReportMetric(stop().Seconds(), "longest-write-s")
		b.ReportMetric(beside, "beside-writer-s")
	}
	b.ReportMetric(0, "ns/op") // it would include the restarts
}
