package sizing

import (
	"fmt"
	"math"
	"net"
	"os"

	"github.com/KimMachineGun/automemlimit/memlimit"

	"bfsd/fsstate/fsop"
	"bfsd/internal/base/terminal"
	"bfsd/internal/cluster/listen"
	"bfsd/replica/config"
)

// MachineMemory is the memory that processes here can use: the machine's, or the least limit of
// their cgroup and those above it. It is 0 after an error.
func MachineMemory() (uint64, error) {
	machine, err := memlimit.FromSystem()
	if group, groupErr := memlimit.FromCgroup(); groupErr == nil && group > 0 { // an error means no limit
		machine = min(machine, group)
	}
	return min(machine, cgroupHigh(os.DirFS("/"))), err
}

const (
	memoryShare  = 0.8     // of the machine's memory; the rest is for the system, and for programs that use the files
	defaultSize  = 4 << 30 // of a file system in memory, if there is enough
	smallestSize = 16 << 20
)

// GatewayMemory is the memory of a gateway with many busy clients.
const GatewayMemory = 512 << 20

// need is the memory of a replica: so much for each byte of files, and so much beside them.
type need struct {
	perByte float64
	base    uint64
}

// needs are two bounds for the memory of a replica whose files are all written twice. What depends
// on the files is more than once their size while there are few: pages that the last checkpoints
// still have, requests, and garbage. But that has limits of its own.
var needs = [...]need{{3, 384 << 20}, {1.15, 1600 << 20}}

// reading is the memory of a replica that reads files from its disk: caches, requests in flight,
// and some bits for each block. bench/capacity checks it.
var reading = need{1.0 / 4096, 1228 << 20}

func (n need) of(size uint64) uint64 {
	return uint64(n.perByte*float64(size)) + n.base + fsop.AuditLogBytesFor(size)
}

// MemoryNeeded is the memory in which replicas on one machine hold a full file system.
func MemoryNeeded(size uint64, replicas int) uint64 {
	return uint64(replicas) * min(needs[0].of(size), needs[1].of(size))
}

// memoryLeast is the memory without which replicas on one machine cannot serve a full file system.
func memoryLeast(size uint64, replicas int, d config.Durability) uint64 {
	if d == config.Memory {
		return MemoryNeeded(size, replicas)
	}
	return min(MemoryNeeded(size, replicas), uint64(replicas)*reading.of(size))
}

// ReplicaMemory is the advised memory of a replica that has a machine of its own.
func ReplicaMemory(size uint64, d config.Durability) uint64 { return memoryLeast(size, 1, d) }

// NeedsOf says what replicas on one machine need for a full file system.
func NeedsOf(cluster *config.Cluster, size uint64, replicas int) string {
	says := terminal.Size(memoryLeast(size, replicas, cluster.Durability)) + " of memory"
	if cluster.Durability != config.Memory {
		says += " and " + terminal.Size(uint64(replicas)*diskFor(size, LogBytes(&cluster.Tunables))) + " of disk"
	}
	return says
}

// MemoryHelp says how the memory that NeedsOf names for one replica depends on the size.
func MemoryHelp() string {
	memory := func(size uint64) string { return terminal.Size(memoryLeast(size, 1, config.Disk)) }
	return fmt.Sprintf("at least %s of memory (%s for a size of 1 GiB, %s for 1 TiB)", memory(1), memory(1<<30), memory(1<<40))
}

// sizeFor is the largest file system, up to defaultSize, that replicas on one machine can hold in
// its memory.
func sizeFor(memory uint64, replicas int) uint64 {
	return min(defaultSize, filesIn(uint64(memoryShare*float64(memory))/uint64(replicas)))
}

// filesIn is how many bytes of files a replica can keep in so much memory.
func filesIn(memory uint64) uint64 {
	most := uint64(smallestSize)
	for _, n := range needs {
		const whole = 1 << 20
		free := memory - min(memory, n.base)
		free -= min(free, fsop.AuditLogBytesFor(math.MaxUint64))
		most = max(most, uint64(float64(free)/n.perByte)/whole*whole)
	}
	return most
}

// sizeHere is sizeFor this machine, or the default size if its memory is unknown.
func sizeHere(replicas int) uint64 {
	memory, err := MachineMemory()
	if err != nil || memory == 0 {
		return defaultSize
	}
	return sizeFor(memory, replicas)
}

// MemoryWarning warns that a machine has too little memory for a full file system; "" if it has
// enough.
func MemoryWarning(size, memory uint64, replicas int, d config.Durability) string {
	need := memoryLeast(size, replicas, d)
	if memory == 0 || need <= memory {
		return ""
	}
	return fmt.Sprintf("a full file system of %s needs %s of memory, but this machine has %s: add memory, or make the file system smaller (bfsd resize)",
		terminal.Size(size), terminal.Size(need), terminal.Size(memory))
}

// ReplicasHere is how many replicas certainly share this machine's memory: all if they are on
// loopback, as with bfsd up.
func ReplicasHere(cluster *config.Cluster) int {
	here := 0
	for _, r := range cluster.Replicas {
		if host, _, err := net.SplitHostPort(r.Peer); err == nil && listen.IsLoopback(host) {
			here++
		}
	}
	return max(1, here)
}

// WarningHere is MemoryWarning for this machine; "" if its memory is unknown.
func WarningHere(size uint64, replicas int, d config.Durability) string {
	memory, _ := MachineMemory()
	return MemoryWarning(size, memory, replicas, d)
}
