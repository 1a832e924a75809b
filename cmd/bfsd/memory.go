package main

import (
	"fmt"
	"math"
	"net"
	"os"
	"runtime/debug"

	"github.com/KimMachineGun/automemlimit/memlimit"

	"bfsd/internal/doctor"
	"bfsd/internal/listen"
	"bfsd/internal/terminal"
	"bfsd/replica/config"
)

// machineMemory is the memory that processes here can use: the machine's, or the limit of their cgroup if that is
// lower.
func machineMemory() (uint64, error) {
	machine, err := memlimit.FromSystem()
	if group, groupErr := memlimit.FromCgroup(); groupErr == nil && group > 0 { // an error means no limit
		return min(machine, group), err
	}
	return machine, err
}

const (
	memoryShare    = 0.8     // of the machine's memory; the rest is for the system, and for programs that use the files
	defaultSize    = 4 << 30 // of a file system in memory, if there is enough
	smallestSize   = 16 << 20
	gatewayMemory  = 512 << 20 // of a gateway with many busy clients
	memoryVariable = "GOMEMLIMIT"
)

// need is the memory of a replica: so much for each byte of files, and so much beside them.
type need struct {
	perByte float64
	base    uint64
}

// needs are two bounds for the memory of a replica whose files are all written twice. What depends on the files is more than once their
// size while there are few: pages that the last checkpoints still have, requests, and garbage. But that has limits of its own.
var needs = [...]need{{3, 384 << 20}, {1.15, 1600 << 20}}

// reading is the memory of a replica that reads files from its disk: caches, requests in flight, and some bits for each block.
// bench/capacity checks it.
var reading = need{1.0 / 4096, 1228 << 20}

func (n need) of(size uint64) uint64 { return uint64(n.perByte*float64(size)) + n.base }

// memoryNeeded is the memory in which replicas on one machine hold a full file system.
func memoryNeeded(size uint64, replicas int) uint64 {
	least := uint64(math.MaxUint64)
	for _, n := range needs {
		least = min(least, n.of(size))
	}
	return uint64(replicas) * least
}

// memoryLeast is the memory without which replicas on one machine cannot serve a full file system.
func memoryLeast(size uint64, replicas int, d config.Durability) uint64 {
	if d == config.Memory {
		return memoryNeeded(size, replicas)
	}
	return min(memoryNeeded(size, replicas), uint64(replicas)*reading.of(size))
}

// needsOf says what replicas on one machine need for a full file system.
func needsOf(cluster *config.Cluster, size uint64, replicas int) string {
	least, all := memoryLeast(size, replicas, cluster.Durability), memoryNeeded(size, replicas)
	says := terminal.Size(least) + " of memory"
	if all > least {
		says += " (" + terminal.Size(all) + " hold all files, which is faster)"
	}
	if cluster.Durability != config.Memory {
		says += " and " + terminal.Size(uint64(replicas)*diskFor(size, logBytes(&cluster.Tunables))) + " of disk"
	}
	return says
}

// sizeFor is the largest file system, up to defaultSize, that replicas on one machine can hold in its memory.
func sizeFor(memory uint64, replicas int) uint64 {
	return min(defaultSize, filesIn(uint64(memoryShare*float64(memory))/uint64(replicas)))
}

// filesIn is how many bytes of files a replica can keep in so much memory.
func filesIn(memory uint64) uint64 {
	most := uint64(smallestSize)
	for _, n := range needs {
		const whole = 1 << 20
		most = max(most, uint64(float64(memory-min(memory, n.base))/n.perByte)/whole*whole)
	}
	return most
}

// pageMemory is how many bytes of files stay in this replica's memory; it reads the others from its disk. Call it after limitMemory.
func pageMemory() uint64 { return filesIn(uint64(max(debug.SetMemoryLimit(-1)-heapHeadroom, 0))) }

// sizeHere is sizeFor this machine, or the default size if its memory is unknown.
func sizeHere(replicas int) uint64 {
	memory, err := machineMemory()
	if err != nil || memory == 0 {
		return defaultSize
	}
	return sizeFor(memory, replicas)
}

// sizeOnDisk is the default size of a file system whose replicas keep their stores below dir: what half of the free space has room for, in whole
// GiB. It is 0 if that is none, or if the machine has too little memory for replicas that read from their disks.
func sizeOnDisk(dir string, replicas int) uint64 {
	free, err := doctor.FreeSpace(existing(dir))
	if err != nil {
		return 0
	}
	tunables := config.DefaultTunables()
	size := roomFor(free/2/uint64(replicas), logBytes(&tunables)) >> 30 << 30
	if memory, err := machineMemory(); err == nil && memoryWarning(size, memory, replicas, config.Disk) != "" {
		return 0
	}
	return size
}

// memoryWarning warns that a machine has too little memory for a full file system; "" if it has enough.
func memoryWarning(size, memory uint64, replicas int, d config.Durability) string {
	need := memoryLeast(size, replicas, d)
	if memory == 0 || need <= memory {
		return ""
	}
	return fmt.Sprintf("a full file system of %s needs %s of memory, but this machine has %s: add memory, or make the file system smaller (bfsd resize)",
		terminal.Size(size), terminal.Size(need), terminal.Size(memory))
}

// replicasHere is how many replicas certainly share this machine's memory: all if they are on loopback, as with bfsd up.
func replicasHere(cluster *config.Cluster) int {
	here := 0
	for _, r := range cluster.Replicas {
		if host, _, err := net.SplitHostPort(r.Peer); err == nil && listen.IsLoopback(host) {
			here++
		}
	}
	return max(1, here)
}

// callMemory is the memory for NFS calls in flight: an eighth of what this process may use, and never more than a server needs
// for full speed.
func callMemory() int { return int(min(debug.SetMemoryLimit(-1)/8, 256<<20)) }

// limitMemory makes Go's garbage collector work harder before a server exceeds the machine's memory, unless the user
// has set a limit. Go counts the headroom, too, although it takes no memory.
func limitMemory() {
	if memory, err := machineMemory(); err == nil && memory > 0 && os.Getenv(memoryVariable) == "" {
		debug.SetMemoryLimit(int64(memoryShare*float64(memory)) + heapHeadroom)
	}
}

// sharedMemory is the environment that divides a machine's memory among its replicas. The gateway beside them has few clients.
func sharedMemory(cluster *config.Cluster) []string {
	memory, err := machineMemory()
	share := uint64(memoryShare * float64(memory))
	const gateway = gatewayMemory / 4
	if err != nil || share < 2*gateway || os.Getenv(memoryVariable) != "" {
		return nil
	}
	return []string{fmt.Sprintf("%s=%d", memoryVariable, (share-gateway)/uint64(cluster.N())+heapHeadroom)}
}
