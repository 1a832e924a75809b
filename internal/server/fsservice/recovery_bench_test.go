package fsservice_test

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"bfsd/internal/test/tier"
	"bfsd/internal/test/world"
	"bfsd/replica"
)

// onRealDisks makes a group with files of so many MiB: BFSD_SIZE, or a small default.
func onRealDisks(b *testing.B) (_ *group, mib int) {
	mib = tier.Size(b, 64)
	b.SetBytes(int64(mib) << 20)
	return fill(world.New(b, world.Options{
		Empty: true, Stopped: true, Even: true, Gateways: []string{},
		Node: func(r *world.Replica, o *replica.Options) {
			o.StoreFS, o.StoreDir, o.PageMemory = nil, filepath.Join(r.Dir, "store"), 0
		},
	}), inBlocks, mib), mib
}

// reportCPU reports the processor time of all replicas in seconds per GiB. On a shared machine that is more meaningful
// than elapsed time.
func reportCPU(b *testing.B, mib int) (end func()) {
	used := func() float64 {
		var u syscall.Rusage
		if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
			b.Fatal(err)
		}
		return float64(u.Utime.Nano()+u.Stime.Nano()) / 1e9
	}
	before := used()
	return func() { b.ReportMetric((used()-before)*1024/float64(mib*b.N), "cpu-s/GiB") }
}

// BenchmarkLoad opens a replica whose checkpoint holds a state: the cost of a restart, before it catches up.
func BenchmarkLoad(b *testing.B) {
	g, mib := onRealDisks(b)
	r := g.Replicas[0]
	g.store(r)
	defer reportCPU(b, mib)()
	for b.Loop() {
		g.Must(r.Start())
		b.StopTimer()
		g.Must(r.Stop())
		b.StartTimer()
	}
}

// BenchmarkStateTransfer has an empty replica fetch a state from three others, all in this process, and write it to its
// disk.
func BenchmarkStateTransfer(b *testing.B) {
	g, mib := onRealDisks(b)
	r := g.startThree()
	defer reportCPU(b, mib)()
	for b.Loop() {
		g.Must(r.Start())
		g.awaitTransfer(r)
		b.StopTimer()
		g.Must(r.Stop())
		g.Must(os.RemoveAll(filepath.Join(r.Dir, "store")))
		b.StartTimer()
	}
}
