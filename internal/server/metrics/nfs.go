package metrics

import (
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"bfsd/nfs"
	"bfsd/nfs/rpc"
)

// NFS has the metrics of an NFS front end: calls, their memory, and the behaviour of hostile or broken clients.
type NFS struct {
	calls   *prometheus.CounterVec   // by procedure and status
	seconds *prometheus.HistogramVec // by procedure

	mu     sync.Mutex
	series map[callLabels]callSeries // the vectors would check and hash the labels for each operation
}

type callLabels struct{ procedure, status string }

type callSeries struct {
	calls   prometheus.Counter
	seconds prometheus.Observer
}

// NewNFS returns metrics without a server.
func NewNFS() *NFS {
	return &NFS{
		series: make(map[callLabels]callSeries),
		calls: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "bfsd_nfs_calls_total", Help: "NFS and MOUNT calls answered, by procedure and status.",
		}, []string{"procedure", "status"}),
		seconds: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "bfsd_nfs_call_seconds", Help: "How long they took, by procedure.", Buckets: prometheus.ExponentialBuckets(100e-6, 4, 9),
		}, []string{"procedure"}),
	}
}

// Observe is nfs.Config.Observe.
func (m *NFS) Observe(i nfs.CallInfo) {
	s := m.seriesOf(callLabels{i.Procedure, i.Status})
	s.calls.Inc()
	s.seconds.Observe(i.Duration.Seconds())
}

func (m *NFS) seriesOf(l callLabels) callSeries {
	m.mu.Lock()
	defer m.mu.Unlock()
	s, found := m.series[l]
	if !found {
		s = callSeries{m.calls.WithLabelValues(l.procedure, l.status), m.seconds.WithLabelValues(l.procedure)}
		m.series[l] = s
	}
	return s
}

// Register registers these metrics and the server's own counters.
func (m *NFS) Register(reg prometheus.Registerer, s *nfs.Server) {
	reg.MustRegister(m.calls, m.seconds, collector{func(out chan<- prometheus.Metric) {
		st := s.Stats()
		out <- gauge("bfsd_nfs_connections", "Open connections of NFS clients.", float64(st.Conns))
		out <- gauge("bfsd_nfs_calls_in_flight", "Calls that are being received, served or answered.", float64(st.Calls))
		out <- gauge("bfsd_nfs_reserved_bytes", "Memory reserved for them.", float64(st.Bytes))
		out <- gauge("bfsd_nfs_reserved_bulk_bytes", "Of this, what is for bulk data and shared by all connections.", float64(st.Bulk))
	}})
	for _, e := range rpc.Events() {
		reg.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "bfsd_nfs_events_total", Help: "What well-behaved NFS clients do not do, or what had to be done about it, by reason.",
			ConstLabels: prometheus.Labels{"reason": e.String()},
		}, func() float64 { return float64(s.Count(e)) }))
	}
}
