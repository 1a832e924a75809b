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

func randomFile(t *testing.T, path string, size int) {
	data := make([]byte, size)
	rand.Read(data)
	kit.Write(t, path, string(data), 0o644)
}

// One run is one round of a series, and prints seconds as a JSON line. BFSD_SIZE is the number of
// files, of 1 to 8 KiB. rsync needs the slow user-mode Linux, so put runs both there and on the host.
func TestPutIsFasterThanRsync(t *testing.T) {
	tier.Hours(t)
	files, tree := tier.Size(t, tier.Stretch(500, 10_000)), t.TempDir()
	for i := range files {
		randomFile(t, fmt.Sprintf("%s/%d/%d", tree, i/50, i), (1+i%8)<<10)
	}
	image := filepath.Join(t.TempDir(), "disk")
	m := newMover(t, "desk,mover")
	// With all blocks written, the host allocates none during the syncs.
	kit.Write(t, image, string(make([]byte, 32<<20+files*12<<10)), 0o600)
	kit.Output(t, exec.Command("env", "UNIX_IO_NOZEROOUT=1", "mkfs.ext4", "-qF", "-b4096", "-i8192", "-Enodiscard,lazy_itable_init=0,lazy_journal_init=0", image))
	old := m.boot()
	m.startKnfsd(old, image)
	m.sh("mkdir /mnt/old; mount -t nfs " + old.Address() + ":/ /mnt/old; cp -a " + tree + " /mnt/tree; bfsd version")
	seconds := func(work func()) float64 {
		began := time.Now()
		work()
		return time.Since(began).Seconds()
	}
	key := harness.KeyPath(m.dir, 101)
	put := seconds(func() { m.bfsd("put --key", key, tree, "/host") })
	inGuest := seconds(func() { m.sh("bfsd put --key gateway-101/key /mnt/tree /guest") })
	toBfsd := seconds(func() { m.sh("rsync -a /mnt/tree /mnt/bfsd/") })
	toKnfsd := seconds(func() { m.sh("rsync -a /mnt/tree /mnt/old/") })
	m.bfsd("put --check --key", key, tree, "/host")
	t.Logf(`{"files":%d,"put":%.2f,"put_in_guest":%.2f,"rsync_to_bfsd":%.2f,"rsync_to_knfsd":%.2f}`, files, put, inGuest, toBfsd, toKnfsd)
	if put > toBfsd || (files >= 10_000 && put > min(toBfsd/10, toKnfsd)) {
		t.Error("put is too slow: for 10,000 files it may take a tenth of rsync's time to bfsd, and that to knfsd")
	}
}

// BFSD_SIZE is the number of files. Half are in one directory. One in a hundred has contents and a
// second name, and a few of those are large.
func TestPutNeedsLittleMemory(t *testing.T) {
	tier.Hours(t)
	files, tree := tier.Size(t, tier.Stretch(5000, 1_000_000)), t.TempDir()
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
	if peak == 0 || peak >= 512 {
		t.Errorf("put needs %d MiB, want under 512", peak)
	}
}
