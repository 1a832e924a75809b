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

// Files exports how full a replica's file system is.
func Files(node *replica.Node) prometheus.Collector { return fileCollector{node} }

// PageReads exports how many pages a replica has read from its disk.
func PageReads(count func() uint64) prometheus.Collector {
	return prometheus.NewCounterFunc(prometheus.CounterOpts{
		Name: "bfsd_files_page_reads_total", Help: "Pages of files that were read from the disk, because not all fit into memory.",
	}, func() float64 { return float64(count()) })
}

type fileCollector struct{ node *replica.Node }

var fileMetrics = [...]struct {
	desc  *prometheus.Desc
	value func(*observe.FileUse) uint64
}{
	{prometheus.NewDesc("bfsd_files_bytes", "Bytes that the files and their snapshots take.", nil, nil), func(u *observe.FileUse) uint64 { return u.Bytes }},
	{prometheus.NewDesc("bfsd_files_limit_bytes", "Bytes that they can take.", nil, nil), func(u *observe.FileUse) uint64 { return u.BytesMax }},
	{
		prometheus.NewDesc("bfsd_files_disk_room_bytes", "Bytes of files that the replicas' disks can hold; 0 if the disks are no limit.", nil, nil),
		func(u *observe.FileUse) uint64 { return u.DiskRoom },
	},
	{prometheus.NewDesc("bfsd_files_snapshot_bytes", "Bytes that only snapshots hold.", nil, nil), func(u *observe.FileUse) uint64 { return u.SnapshotBytes }},
	{prometheus.NewDesc("bfsd_files_snapshots", "Snapshots.", nil, nil), func(u *observe.FileUse) uint64 { return uint64(len(u.Snapshots)) }},
	{prometheus.NewDesc("bfsd_files", "Files, directories and links.", nil, nil), func(u *observe.FileUse) uint64 { return u.Files }},
	{prometheus.NewDesc("bfsd_files_limit", "How many there can be.", nil, nil), func(u *observe.FileUse) uint64 { return u.FilesMax }},
}

var surplusBytes = prometheus.NewDesc("bfsd_files_surplus_snapshot_bytes",
	"Bytes that deleting the fewest snapshots frees, which help a nearly full file system; 0 and no names otherwise.", []string{"snapshots"}, nil)

// Describe implements prometheus.Collector.
func (fileCollector) Describe(out chan<- *prometheus.Desc) {
	for _, m := range fileMetrics {
		out <- m.desc
	}
	out <- surplusBytes
}

// Collect implements prometheus.Collector. It has no data while the state is being fetched.
func (c fileCollector) Collect(out chan<- prometheus.Metric) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	s, err := c.node.Status(ctx)
	if err != nil || s.Files == nil {
		return
	}
	for _, m := range fileMetrics {
		out <- prometheus.MustNewConstMetric(m.desc, prometheus.GaugeValue, float64(m.value(s.Files)))
	}
	surplus := cmp.Or(s.Files.Surplus, new(observe.Surplus))
	out <- prometheus.MustNewConstMetric(surplusBytes, prometheus.GaugeValue, float64(surplus.Bytes), strings.Join(surplus.Snapshots, " "))
}
