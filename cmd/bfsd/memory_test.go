package main

import (
	"strings"
	"testing"

	"bfsd/internal/doctor"
	"bfsd/internal/terminal"
	"bfsd/replica/config"
)

// The default size of a file system fits into the machine's memory when full; 4 GiB on a small machine causes a
// warning.
func TestTheDefaultSizeFitsIntoMemory(t *testing.T) {
	for _, replicas := range []int{1, 4} {
		for memory := uint64(2 << 30); memory <= 1<<40; memory *= 2 {
			size := sizeFor(memory, replicas)
			if warning := memoryWarning(size, memory, replicas, config.Memory); warning != "" {
				t.Errorf("%d replicas with %s: %s", replicas, terminal.Size(memory), warning)
			}
			if size > defaultSize || size < smallestSize {
				t.Errorf("%d replicas with %s get %s", replicas, terminal.Size(memory), terminal.Size(size))
			}
		}
	}
	if memoryWarning(4<<30, 1<<30, 1, config.Disk) == "" {
		t.Error("1 GiB of memory serves 4 GiB of files")
	}
}

func TestFilesOnDiskNeedLittleMemory(t *testing.T) {
	if warning := memoryWarning(16<<30, 2<<30, 1, config.Disk); warning != "" {
		t.Error(warning)
	}
	if memoryWarning(16<<30, 2<<30, 1, config.Memory) == "" {
		t.Error("without a disk, 2 GiB of memory serve 16 GiB of files")
	}
}

// A disk of the size that init names has room for a full file system, and not for much more.
func TestTheDiskThatInitNamesIsEnough(t *testing.T) {
	const log = 256 << 20
	for size := uint64(smallestSize); size < 1<<42; size += size / 3 {
		if room := roomFor(diskFor(size, log), log); room < size || room > size+size/100 {
			t.Errorf("%d bytes of disk for %d of files have room for %d", diskFor(size, log), size, room)
		}
	}
}

// The replicas of bfsd up share one machine's memory, so a size that suits one of them may be too large.
func TestReplicasOnLoopbackShareTheMemory(t *testing.T) {
	for hosts, want := range map[string]int{"127.0.0.1 127.0.0.1 127.0.0.1 127.0.0.1": 4, "a.example b.example c.example d.example": 1} {
		cluster := &config.Cluster{}
		for _, host := range strings.Fields(hosts) {
			cluster.Replicas = append(cluster.Replicas, config.Replica{Peer: host + ":12050"})
		}
		if got := replicasHere(cluster); got != want {
			t.Errorf("%s: %d replicas here, want %d", hosts, got, want)
		}
	}
}

func TestTheDefaultSizeFitsIntoHalfOfTheDisk(t *testing.T) {
	dir, tunables := t.TempDir(), config.DefaultTunables()
	free, err := doctor.FreeSpace(dir)
	if err != nil {
		t.Fatal(err)
	}
	size := sizeOnDisk(dir, 1)
	if size == 0 {
		t.Skip("the machine has too little disk or memory")
	}
	const slack = 4 << 30 // other tests use the disk, too
	if need := diskFor(size, logBytes(&tunables)); need > free/2+slack || need+slack < free/2 {
		t.Errorf("with %s free, the default size needs %s", terminal.Size(free), terminal.Size(need))
	}
}
