package e2e

import (
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"testing"
	"time"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
)

func randomFile(t testing.TB, path string, size int) {
	data := make([]byte, size)
	rand.Read(data)
	kit.Write(t, path, string(data), 0o644)
}

// BenchmarkPutAndRsync copies a tree of BFSD_SIZE files, of 1 to 8 KiB. rsync needs the slow user-mode
// Linux, so only the results below guest/ compare with each other.
func BenchmarkPutAndRsync(b *testing.B) {
	files, tree := tier.Size(b, 10_000), b.TempDir()
	for i := range files {
		randomFile(b, fmt.Sprintf("%s/%d/%d", tree, i/50, i), (1+i%8)<<10)
	}
	image := filepath.Join(b.TempDir(), "disk")
	m := newMover(b, "desk,mover")
	// With all blocks written, the host allocates none during the syncs.
	kit.Write(b, image, string(make([]byte, 32<<20+files*12<<10)), 0o600)
	kit.Output(b, exec.Command("env", "UNIX_IO_NOZEROOUT=1", "mkfs.ext4", "-qF", "-b4096", "-i8192", "-Enodiscard,lazy_itable_init=0,lazy_journal_init=0", image))
	old := m.boot()
	m.startKnfsd(old, image)
	m.sh("mkdir /mnt/old; mount -t nfs " + old.Address() + ":/ /mnt/old; cp -a " + tree + " /mnt/tree; bfsd version")
	key, copies := harness.KeyPath(m.dir, 101), 0
	measure := func(name string, copyTo, check func(dir string)) {
		b.Run(name, func(b *testing.B) {
			defer m.reportTo(b)()
			for b.Loop() {
				copies++
				dir := fmt.Sprint("/copy", copies)
				copyTo(dir)
				b.StopTimer()
				check(dir)
				b.StartTimer()
			}
		})
	}
	inBfsd := func(dir string) { m.sh("diff -r /mnt/tree /mnt/bfsd" + dir) }
	inKnfsd := func(dir string) { // its disk has room for one copy
		m.sh(fmt.Sprintf("diff -r /mnt/tree /mnt/old%[1]s; rm -r /mnt/old%[1]s", dir))
	}
	measure("host/put", func(dir string) { m.bfsd("put --key", key, tree, dir) }, inBfsd)
	measure("guest/put", func(dir string) { m.sh("bfsd put --key gateway-101/key /mnt/tree " + dir) }, inBfsd)
	measure("guest/rsync-to-bfsd", func(dir string) { m.sh("rsync -a /mnt/tree/ /mnt/bfsd" + dir) }, inBfsd)
	measure("guest/rsync-to-knfsd", func(dir string) { m.sh("rsync -a /mnt/tree/ /mnt/old" + dir) }, inKnfsd)
}

// BFSD_SIZE is the number of files. Half are in one directory. One in a hundred has contents and a
// second name, and a few of those are large.
func TestPutNeedsLittleMemory(t *testing.T) {
	tier.Hours(t)
	files, tree := tier.Size(t, tier.Stretch(5000, 100_000)), t.TempDir()
	for i := range files {
		path := fmt.Sprintf("%s/%d/%d", tree, i%2*i/200, i)
		if i%100 != 0 {
			kit.Write(t, path, "", 0o644)
			continue
		}
		size := 4 << 10
		if i%250_000 == 0 {
			size = 32 << 20
		}
		randomFile(t, path, size)
		kit.Must(t, os.Link(path, path+".link"))
	}
	c := newCluster(harness.NewSite(t)).init("--gateways", "desk,mover").start()
	put := c.Command(t.Context(), "put", "--config", c.config(), "--key", harness.KeyPath(c.dir, 101), tree, "/")
	began := time.Now()
	running := c.Launch(put)
	var peak int // in MiB. The maximum of getrusage(2) would include that of this process
	highWater := regexp.MustCompile(`VmHWM:\s*(\d+)`)
	for range time.Tick(50 * time.Millisecond) {
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", put.Process.Pid))
		found := highWater.FindSubmatch(status)
		if found == nil { // it has ended
			break
		}
		kib, _ := strconv.Atoi(string(found[1]))
		peak = kib >> 10
	}
	<-running.Ended
	t.Log(running.Output)
	kit.Must(t, running.Err)
	t.Logf(`{"files":%d,"seconds":%.1f,"peak_mib":%d}`, files, time.Since(began).Seconds(), peak)
	limit := 192 + 320*files/1_000_000 // 512 for a million files
	if peak == 0 || peak >= limit {
		t.Errorf("put needs %d MiB, want under %d", peak, limit)
	}
}
