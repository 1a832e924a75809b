package metrics

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"bfsd/replica"
	"bfsd/replica/observe"
)

// Files exports how full a replica's file system is. It has no data while the state is being fetched,
// or the replica hangs.
func Files(node *replica.Node) prometheus.Collector {
	return bounded(func(out chan<- prometheus.Metric) {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		s, err := node.Status(ctx)
		if err != nil || s.Files == nil {
			return
		}
		out <- gauge("bfsd_files_bytes", "Bytes that the files and their snapshots take.", float64(s.Files.Bytes))
		out <- gauge("bfsd_files_limit_bytes", "Bytes that they can take.", float64(s.Files.BytesMax))
		out <- gauge("bfsd_files_disk_room_bytes", "Bytes of files that the replicas' disks can hold; 0 if the disks are no limit.", float64(s.Files.DiskRoom))
		out <- gauge("bfsd_files_snapshot_bytes", "Bytes that only snapshots hold.", float64(s.Files.SnapshotBytes))
		out <- gauge("bfsd_files_snapshots", "Snapshots.", float64(len(s.Files.Snapshots)))
		out <- gauge("bfsd_files_full_in_seconds", "Time until snapshots fill the file system at the present rate of changes; 0 if that is not in sight.", float64(s.Files.FullInSeconds))
		out <- gauge("bfsd_files", "Files, directories and links.", float64(s.Files.Files))
		out <- gauge("bfsd_files_limit", "How many there can be.", float64(s.Files.FilesMax))
		out <- gauge("bfsd_quota_directories_nearly_full", "Directories that have used 90 % of a quota or more.", float64(s.Files.NearlyFullDirs))
		out <- gauge("bfsd_quota_directories_refused", "Directories that cannot grow because of what snapshots hold of them.", float64(s.Files.RefusedDirs))
		surplus := cmp.Or(s.Files.Surplus, new(observe.Surplus))
		out <- prometheus.MustNewConstMetric(surplusBytes, prometheus.GaugeValue, float64(surplus.Bytes), strings.Join(surplus.Snapshots, " "))
	})
}

// Room exports a replica's estimate of its disk, which may hang with that.
func Room(estimate func() uint64) prometheus.Collector {
	return bounded(func(out chan<- prometheus.Metric) {
		out <- gauge("bfsd_store_room_bytes", "Bytes of files that the store's disk can hold, as the replica estimates; 0 if unknown.", float64(estimate()))
	})
}

// PageReads exports how many pages a replica has read from its disk.
func PageReads(count func() uint64) prometheus.Collector {
	return prometheus.NewCounterFunc(prometheus.CounterOpts{
		Name: "bfsd_files_page_reads_total", Help: "Pages of files that were read from the disk, because not all fit into memory.",
	}, func() float64 { return float64(count()) })
}

var surplusBytes = prometheus.NewDesc("bfsd_files_surplus_snapshot_bytes",
	"Bytes that deleting the fewest snapshots frees, which help a nearly full file system; 0 and no names otherwise.", []string{"snapshots"}, nil)
