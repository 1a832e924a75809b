package listen

import (
	"math"
	"testing"
)

// The ports of a replica together leave descriptors for its store and its links, at every limit.
func TestAllPortsTogetherLeaveDescriptorsForFiles(t *testing.T) {
	for _, limit := range []uint64{256, 512, 1024, 1280, 1400, 2048, FilesWanted(), 4096, 1 << 20, math.MaxUint64} {
		taken := 0
		for p := range portEnd {
			n := connections(p, limit)
			if n < connectionsMin || n > wanted[p] {
				t.Errorf("with %d descriptors port %d gets %d connections, and wants %d", limit, p, n, wanted[p])
			}
			if limit >= FilesWanted() && n != wanted[p] {
				t.Errorf("%d descriptors are enough, but port %d gets %d connections, not %d", limit, p, n, wanted[p])
			}
			taken += n
		}
		if left := limit - uint64(taken); limit < uint64(taken) || left < min(descriptorsKept, limit/2)*9/10 {
			t.Errorf("the ports may take %d of %d descriptors", taken, limit)
		}
	}
}

func TestNFSConnectionsGrowWithDescriptorsAndMemory(t *testing.T) {
	for _, c := range []struct {
		descriptors uint64
		memory      int64
		want        int
	}{
		{1024, 64 << 30, connections(NFS, 1024)},
		{FilesWanted(), 64 << 30, 1024},
		{FilesWanted() + 2000, 64 << 30, 2024},
		{1 << 16, 100 << 20, 1024},
		{1 << 16, 3 << 30, 4096},
		{1 << 16, 12 << 30, nfsMax},
		{math.MaxUint64, math.MaxInt64, nfsMax},
	} {
		if got := nfsConnections(c.descriptors, c.memory); got != c.want {
			t.Errorf("%d descriptors and %d bytes give %d connections, want %d", c.descriptors, c.memory, got, c.want)
		}
	}
}
