package sizing

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"bfsd/internal/base/goruntime"
	"bfsd/internal/base/terminal"
	"bfsd/replica/config"
)

// The default size of a file system fits into the machine's memory when full; 4 GiB on a small
// machine causes a warning.
func TestTheDefaultSizeFitsIntoMemory(t *testing.T) {
	for _, replicas := range []int{1, 4} {
		for memory := uint64(2 << 30); memory <= 1<<40; memory *= 2 {
			size := sizeFor(memory, replicas)
			if warning := MemoryWarning(size, memory, replicas, config.Memory); warning != "" {
				t.Errorf("%d replicas with %s: %s", replicas, terminal.Size(memory), warning)
			}
			if size > defaultSize || size < smallestSize {
				t.Errorf("%d replicas with %s get %s", replicas, terminal.Size(memory), terminal.Size(size))
			}
		}
	}
	if MemoryWarning(4<<30, 1<<30, 1, config.Disk) == "" {
		t.Error("1 GiB of memory serves 4 GiB of files")
	}
}

func TestFilesOnDiskNeedLittleMemory(t *testing.T) {
	if warning := MemoryWarning(16<<30, 2<<30, 1, config.Disk); warning != "" {
		t.Error(warning)
	}
	if MemoryWarning(16<<30, 2<<30, 1, config.Memory) == "" {
		t.Error("without a disk, 2 GiB of memory serve 16 GiB of files")
	}
}

// The replicas of bfsd up share one machine's memory, so a size that suits one of them may be too
// large.
func TestReplicasOnLoopbackShareTheMemory(t *testing.T) {
	for hosts, want := range map[string]int{"127.0.0.1 127.0.0.1 127.0.0.1 127.0.0.1": 4, "a.example b.example c.example d.example": 1} {
		cluster := &config.Cluster{}
		for _, host := range strings.Fields(hosts) {
			cluster.Replicas = append(cluster.Replicas, config.Replica{Peer: host + ":12050"})
		}
		if got := ReplicasHere(cluster); got != want {
			t.Errorf("%s: %d replicas here, want %d", hosts, got, want)
		}
	}
}

// The help must not name a minimum that init and resize then undercut.
func TestTheHelpNamesTheMemoryThatResizeDoes(t *testing.T) {
	cluster := &config.Cluster{Durability: config.Disk, Tunables: config.DefaultTunables()}
	for _, size := range []uint64{1, 1 << 30, 1 << 40} {
		memory, _, _ := strings.Cut(NeedsOf(cluster, size, 1), " of memory")
		if !strings.Contains(MemoryHelp(), memory) {
			t.Errorf("%d bytes need %s, but the help says %q", size, memory, MemoryHelp())
		}
	}
}

func TestTheManualNamesWhatAReplicaNeeds(t *testing.T) {
	page, err := os.ReadFile("../../../docs/limits.md")
	if err != nil {
		t.Fatal(err)
	}
	const gib = 1 << 30
	tunables := config.DefaultTunables()
	share := 100 * (runtimeLimit(100*gib, 0) - goruntime.HeapHeadroom) / (100 * gib)
	statements := []string{
		fmt.Sprintf("down to %d MiB", memoryLeast(1, 1, config.Disk)>>20),
		fmt.Sprintf("up to %d %% of the memory", share),
		fmt.Sprintf("up to %.2f times the size of the files, plus %.1f GiB", needs[1].perByte, float64(needs[1].base)/gib),
	}
	for name, size := range map[string]uint64{"1 GiB": gib, "100 GiB": 100 * gib, "1 TiB": 1024 * gib} {
		disk := float64(diskFor(size, LogBytes(&tunables))) / gib
		digits := 0
		if disk < 10 {
			digits = 1
		}
		statements = append(statements, fmt.Sprintf("| %s | %s | %.*f GiB |", name, terminal.Size(memoryLeast(size, 1, config.Disk)), digits, disk))
	}
	withoutSeparators := strings.NewReplacer(",", "")
	for _, statement := range statements {
		if !strings.Contains(withoutSeparators.Replace(string(page)), withoutSeparators.Replace(statement)) {
			t.Errorf("docs/limits.md does not say %q", statement)
		}
	}
}
