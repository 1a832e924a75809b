package sizing

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"runtime/debug"
	"strconv"
	"sync/atomic"
	"time"

	"bfsd/internal/base/goruntime"
	"bfsd/internal/base/terminal"
	"bfsd/replica/config"
)

// A server's plan for its memory is the Go runtime's limit. The sizes of its caches derive from it.

const (
	memoryVariable = "GOMEMLIMIT"
	// sharedVariable says that SharedMemory, not the user, has set memoryVariable, and for how many
	// replicas.
	sharedVariable = "BFSD_MEMORY_SHARED_BY"
	// gatewayBeside is the memory of a gateway beside replicas, which has few clients.
	gatewayBeside = GatewayMemory / 4
	// memoryLook is the time between two looks at the machine's memory.
	memoryLook = time.Second
)

// planned says that LimitMemory has made this process responsible for its limit.
var planned atomic.Bool

// LimitMemory makes Go's garbage collector work harder before a server exceeds the machine's
// memory, unless the user has set a limit.
func LimitMemory() {
	if os.Getenv(memoryVariable) != "" && os.Getenv(sharedVariable) == "" {
		return
	}
	planned.Store(true)
	if memory, err := MachineMemory(); err == nil && memory > 0 {
		debug.SetMemoryLimit(runtimeLimit(memory, sharedBy()))
	}
}

// FollowMemory keeps the limit of LimitMemory in step with the machine's memory until ctx ends,
// because a cgroup's limits may change at any time. After each look it gives PageMemory to resize.
// It returns at once if LimitMemory has set no limit.
func FollowMemory(ctx context.Context, log *slog.Logger, resize func(pageMemory uint64)) {
	if planned.Load() {
		followMemory(ctx, MachineMemory, log, resize)
	}
}

func followMemory(ctx context.Context, machine func() (uint64, error), log *slog.Logger, resize func(uint64)) {
	look := time.Tick(memoryLook)
	for {
		select {
		case <-look:
		case <-ctx.Done():
			return
		}
		memory, err := machine()
		if err != nil || memory == 0 {
			continue
		}
		limit := runtimeLimit(memory, sharedBy())
		before := debug.SetMemoryLimit(limit)
		resize(PageMemory())
		switch {
		case limit < before:
			debug.FreeOSMemory() // the kernel throttles the process until then
			log.Warn("less memory is available: caches shrink", "memory", terminal.Size(memory))
		case limit > before:
			log.Info("more memory is available", "memory", terminal.Size(memory))
		}
	}
}

// sharedBy returns among how many replicas SharedMemory has divided the memory; 0 if it has not.
func sharedBy() uint64 {
	replicas, _ := strconv.ParseUint(os.Getenv(sharedVariable), 10, 16)
	return replicas
}

// runtimeLimit is the limit of a server with so much memory, which so many replicas and a gateway
// share; 0: it is alone. Go counts the headroom, too, although it takes no memory.
func runtimeLimit(memory, replicas uint64) int64 {
	share := uint64(memoryShare * float64(memory))
	if replicas > 0 {
		share = (share - min(gatewayBeside, share/2)) / replicas
	}
	return int64(share) + goruntime.HeapHeadroom
}

// SharedMemory is the environment that divides a machine's memory among its replicas.
func SharedMemory(cluster *config.Cluster) []string {
	memory, err := MachineMemory()
	if err != nil || memoryShare*float64(memory) < 2*gatewayBeside || os.Getenv(memoryVariable) != "" {
		return nil
	}
	return []string{
		fmt.Sprintf("%s=%d", memoryVariable, runtimeLimit(memory, uint64(cluster.N()))),
		fmt.Sprintf("%s=%d", sharedVariable, cluster.N()),
	}
}

// PageMemory is how many bytes of files stay in this replica's memory; it reads the others from its
// disk. Call it after LimitMemory.
func PageMemory() uint64 {
	return filesIn(uint64(max(debug.SetMemoryLimit(-1)-goruntime.HeapHeadroom, 0)))
}

// CallMemory is the memory for NFS calls in flight: an eighth of what this process may use, and
// never more than a server needs for full speed. Call it after LimitMemory.
func CallMemory() int { return int(min(debug.SetMemoryLimit(-1)/8, 256<<20)) }
