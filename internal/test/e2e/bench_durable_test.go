package e2e

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"bfsd/internal/client/nfsclient"
	"bfsd/internal/server/statuspage"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/leastchange"
	"bfsd/nfs/nfs3"
	"bfsd/replica/config"
	"bfsd/replica/observe"
)

// BenchmarkDurableCall shows what a durable call costs beside the disk. It reports the median time to create a file on four
// replica processes with durability disk, and with memory, that of one sync by four writers at once,
// and that of the least work (package leastchange). All take turns, so other work on the machine disturbs them alike.
//
// It also reports when a durable call gets how far, in microseconds after it began (stages). BFSD_BINARY measures another build.
//
//	go test -run '^$' -bench DurableCall -benchtime 2000x ./internal/test/e2e
func BenchmarkDurableCall(b *testing.B) {
	s := harness.Local(b)
	disk, memory := newCreator(s, "disk"), newCreator(s, "memory")
	bare, least := newBareDisk(b), leastchange.Start(b)
	var took [4][]time.Duration
	reached := make([][]time.Duration, len(stages))
	const turn = 20 // as many batches as replicas remember, and fewer
	for done := 0; done < b.N; done += turn {
		disk.calls = disk.calls[:0]
		for i, once := range []func() error{disk.create, memory.create, bare.sync, least.Change} {
			for range min(turn, b.N-done) {
				began := time.Now()
				if err := once(); err != nil {
					b.Fatal(err)
				}
				took[i] = append(took[i], time.Since(began))
			}
		}
		disk.follow(reached)
	}
	onDisk, inMemory, syncs := median(took[0]), median(took[1]), median(took[2])
	b.ReportMetric(onDisk, "µs-disk")
	b.ReportMetric(inMemory, "µs-memory")
	b.ReportMetric(syncs, "µs-sync")
	b.ReportMetric(onDisk/(inMemory+syncs), "disk/(memory+sync)")
	b.ReportMetric(median(took[3]), "µs-least")
	b.ReportMetric(onDisk/median(took[3]), "disk/least")
	for i, times := range reached {
		if len(times) > 0 {
			b.ReportMetric(median(times), fmt.Sprintf("µs-%d-%s", i+1, stages[i].name))
		}
	}
}

func median(times []time.Duration) (microseconds float64) {
	slices.Sort(times)
	return float64(times[len(times)/2].Nanoseconds()) / 1000
}

// stages are the steps on the way of a call. It needs so many replicas to reach each of them.
var stages = []struct {
	name     string
	what     string
	replicas int
}{
	{"request", observe.FlowRequest, 1},
	{"proposed", observe.FlowPrePrepare, 1},
	{"prepared", observe.FlowRecord, 3},
	{"prepared-durable", observe.FlowDurable, 3}, // the replies have left
}

// creator creates files on a cluster of its own.
type creator struct {
	b     testing.TB
	c     *nfsclient.Client
	root  nfs3.FH
	files int

	cluster *config.Cluster
	calls   [][2]int64 // when the latest calls began and ended, in microseconds since 1970
}

func newCreator(s *harness.Site, durability string) *creator {
	s.T.Helper()
	dir := s.T.TempDir()
	_, addr := harness.StartUp(s, dir, "--durability", durability)
	c := &creator{b: s.T}
	c.root, c.c = harness.MountLibrary(s.T, addr)
	var err error
	if c.cluster, err = config.Load(filepath.Join(dir, "cluster.toml")); err != nil {
		s.T.Fatal(err)
	}
	return c
}

func (c *creator) create() error {
	c.files++
	began := time.Now().UnixMicro()
	_, err := c.c.Create(c.b.Context(), c.root, fmt.Sprint("new", c.files), nfs3.Guarded, nfs3.Sattr{})
	c.calls = append(c.calls, [2]int64{began, time.Now().UnixMicro()})
	return err
}

// follow adds when the latest calls reached each stage. Replicas time their records only after the first call.
func (c *creator) follow(reached [][]time.Duration) {
	c.b.Helper()
	batches := map[uint64][]observe.Flow{}
	for _, r := range c.cluster.Replicas {
		var report observe.Flows
		if err := statuspage.Get(c.b.Context(), http.DefaultClient, "", r.Status, "/api/flows", 1<<20, &report); err != nil {
			c.b.Fatal(err)
		}
		for _, f := range report.Batches {
			batches[f.Seq] = append(batches[f.Seq], f)
		}
	}
	for _, flows := range batches {
		for _, call := range c.calls {
			for i, stage := range stages {
				var at []int64 // each replica's time
				for _, f := range flows {
					for _, s := range f.Steps {
						if s.What == stage.what && s.AtUs >= call[0] && s.AtUs <= call[1] {
							at = append(at, s.AtUs)
						}
					}
				}
				if len(at) >= stage.replicas {
					slices.Sort(at)
					reached[i] = append(reached[i], time.Duration(at[stage.replicas-1]-call[0])*time.Microsecond)
				}
			}
		}
	}
}

// bareDisk appends to four files, as the logs of four replicas do.
type bareDisk [4]*os.File

func newBareDisk(b *testing.B) (d bareDisk) {
	b.Helper()
	for i := range d {
		f, err := os.Create(filepath.Join(b.TempDir(), "log"))
		if err != nil {
			b.Fatal(err)
		}
		b.Cleanup(func() { f.Close() })
		d[i] = f
	}
	return d
}

func (d bareDisk) sync() error {
	const record = 300 // bytes, about what a created file adds to a log
	var errs [len(d)]error
	var all sync.WaitGroup
	for i, f := range d {
		all.Go(func() {
			if _, errs[i] = f.Write(make([]byte, record)); errs[i] == nil {
				errs[i] = syscall.Fdatasync(int(f.Fd()))
			}
		})
	}
	all.Wait()
	return errors.Join(errs[:]...)
}
