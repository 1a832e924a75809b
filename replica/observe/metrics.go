package observe

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"bfsd/replica/auth"
	"bfsd/replica/pbft"
	"bfsd/replica/promise"
	"bfsd/replica/store"
	"bfsd/replica/transport"
	"bfsd/replica/wire"
)

// metrics are a replica's counters. Values that the core, the links and the store count are read from them on collection.
// docs/metrics.md documents all metrics; a test compares.
type metrics struct {
	executed    prometheus.Counter
	queried     prometheus.Counter
	refused     *prometheus.CounterVec                 // by sender and reason
	events      *prometheus.CounterVec                 // by pbft.TraceEvent
	eventCounts map[pbft.TraceEvent]prometheus.Counter // those of events: finding one by its label would cost a hundredth of a call
	viewChanges *prometheus.CounterVec                 // by pbft.Reason
	suspicions  *prometheus.CounterVec                 // by replica and what
	corruptions prometheus.Counter

	batchRequests, batchBytes, batchCommit prometheus.Histogram

	storeFaults *prometheus.CounterVec // by what went wrong
	syncs       prometheus.Histogram   // seconds
	checkpoints prometheus.Histogram   // seconds
}

func newMetrics() *metrics {
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
	}
	vector := func(name, help string, labels ...string) *prometheus.CounterVec {
		return prometheus.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, labels)
	}
	histogram := func(name, help string, buckets []float64) prometheus.Histogram {
		return prometheus.NewHistogram(prometheus.HistogramOpts{Name: name, Help: help, Buckets: buckets})
	}
	m := &metrics{
		executed:    counter("bfsd_operations_executed_total", "Ordered operations executed, tentatively or not."),
		queried:     counter("bfsd_operations_queried_total", "Read-only operations answered without ordering."),
		refused:     vector("bfsd_messages_refused_total", "Messages refused, by sender and reason.", "from", "reason"),
		events:      vector("bfsd_protocol_events_total", "What happened in the protocol, by event.", "event"),
		viewChanges: vector("bfsd_view_changes_total", "Views that this replica left, by reason.", "reason"),
		suspicions:  vector("bfsd_suspicions_total", "What other replicas did that a correct one does not, by replica.", "replica", "what"),
		corruptions: counter("bfsd_state_corruptions_total", "Times that this replica's own state differed from what 2f+1 announced, and was fetched anew."),

		batchRequests: histogram("bfsd_batch_requests", "Requests in a proposed batch.", prometheus.ExponentialBuckets(1, 2, 8)),
		batchBytes:    histogram("bfsd_batch_bytes", "Size of a PRE-PREPARE message.", prometheus.ExponentialBuckets(256, 4, 8)),
		batchCommit:   histogram("bfsd_batch_commit_seconds", "Time from a batch's PRE-PREPARE until it committed here.", prometheus.ExponentialBuckets(100e-6, 2, 17)),

		storeFaults: vector("bfsd_store_faults_total", "Faults of the disk that were noticed, by what went wrong.", "fault"),
		syncs:       histogram("bfsd_store_sync_seconds", "How long it took to make a group of log records durable.", prometheus.ExponentialBuckets(50e-6, 2, 18)), // 50 µs to 6.5 s
		checkpoints: histogram("bfsd_checkpoint_write_seconds", "How long it took to make a stable checkpoint durable.", prometheus.ExponentialBuckets(1e-3, 2, 16)),
	}
	m.eventCounts = map[pbft.TraceEvent]prometheus.Counter{}
	for _, e := range pbft.TraceEvents() {
		m.eventCounts[e] = m.events.WithLabelValues(label(e.String()))
	}
	return m
}

// Reasons for refusing a message.
const (
	refusedMalformed  = "malformed"  // it does not decode
	refusedUnverified = "unverified" // it does not prove its origin
	refusedForbidden  = "forbidden"  // its sender lacks the permission
	refusedKey        = "old_key"    // made with a key that had been replaced at its place in the order
)

// label turns a name into a Prometheus label value.
func label(name string) string { return strings.ReplaceAll(name, " ", "_") }

// prime creates the counters that alerts watch, because Prometheus sees no increase from a missing series to its first
// value.
func (m *metrics) prime(peers []wire.Principal) {
	for _, r := range pbft.Reasons() {
		m.viewChanges.WithLabelValues(r.String())
	}
	for _, p := range peers {
		for _, what := range suspicionKinds() {
			m.suspicions.WithLabelValues(strconv.FormatUint(uint64(p.ID), 10), what)
		}
		for _, reason := range []string{refusedMalformed, refusedUnverified} {
			m.refused.WithLabelValues(p.String(), reason)
		}
	}
	m.storeFaults.WithLabelValues("slow_sync")
}

// Sources are the parts of a replica that count for themselves. Their functions are safe on any goroutine.
type Sources struct {
	Durability   string
	Links        func() transport.Stats
	Store        func() store.Usage // nil: durability memory
	Promises     func() promise.Counts
	ReplacedKeys func() float64 // clients that have a key by an operator's order; nil: the service has no keys
	Epoch        func() float64 // nil: it is not reported
}

// Register registers the replica's metrics, including those of the core, the links and the store.
func (o *Observer) Register(reg prometheus.Registerer, from Sources) error {
	m := o.metrics
	m.prime(o.peers())
	all := []prometheus.Collector{
		m.executed, m.queried, m.refused, m.events, m.viewChanges, m.suspicions, m.corruptions,
		m.batchRequests, m.batchBytes, m.batchCommit, m.storeFaults, m.syncs, m.checkpoints,
		linkCollector{from.Links},
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "bfsd_replica_info", Help: "Always 1; who this replica is.",
			ConstLabels: prometheus.Labels{"replica": fmt.Sprint(o.config.Self), "durability": from.Durability},
		}, func() float64 { return 1 }),
	}
	if from.ReplacedKeys != nil {
		all = append(all, prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "bfsd_client_keys_replaced", Help: "Clients that have a key by an operator's order.",
		}, from.ReplacedKeys))
	}
	if from.Epoch != nil {
		all = append(all, prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "bfsd_epoch", Help: "The replica's epoch: how often the replicas have changed.",
		}, from.Epoch))
	}
	all = append(all, o.coreMetrics()...)
	all = append(all, o.progressMetrics()...)
	all = append(all, promiseMetrics(from.Promises)...)
	if from.Store != nil {
		all = append(all, diskCollectors(from.Store)...)
	}
	for _, c := range all {
		if err := reg.Register(c); err != nil {
			return fmt.Errorf("registering a replica's metrics: %w", err)
		}
	}
	return nil
}

// promiseMetrics are those of promises to front ends that answer reads from copies.
func promiseMetrics(counts func() promise.Counts) (all []prometheus.Collector) {
	gauge := func(name, help string, value func(promise.Counts) float64) {
		all = append(all, prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, func() float64 { return value(counts()) }))
	}
	counter := func(name, help string, value func(promise.Counts) uint64) {
		all = append(all, prometheus.NewCounterFunc(prometheus.CounterOpts{Name: name, Help: help}, func() float64 { return float64(value(counts())) }))
	}
	gauge("bfsd_followers", "Front ends with a read lease from this replica: they answer reads from their caches.", func(c promise.Counts) float64 { return float64(len(c.Followers)) })
	gauge("bfsd_replies_held", "Replies that wait until front ends have returned their read leases.", func(c promise.Counts) float64 { return float64(c.Waiting) })
	counter("bfsd_replies_held_total", "Replies that have waited for that.", func(c promise.Counts) uint64 { return c.Held })
	counter("bfsd_recalls_total", "Read leases recalled because another client changed something.", func(c promise.Counts) uint64 { return c.Recalls })
	counter("bfsd_recalls_expired_total", "Recalls that a front end did not answer in time, so that others waited for the end of its lease.", func(c promise.Counts) uint64 { return c.Expired })
	return all
}

func (o *Observer) coreMetrics() []prometheus.Collector {
	gauge := func(name, help string, value func(*pbft.Info) float64) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, func() float64 { return value(o.config.Core()) })
	}
	return []prometheus.Collector{
		gauge("bfsd_view", "The view.", func(i *pbft.Info) float64 { return float64(i.View) }),
		gauge("bfsd_view_active", "1 in normal operation, 0 between leaving a view and the start of the next.", func(i *pbft.Info) float64 { return truth(i.Active) }),
		gauge("bfsd_primary_id", "The number of the view's primary.", func(i *pbft.Info) float64 { return float64(i.Primary) }),
		gauge("bfsd_is_primary", "1 if that is this replica.", func(i *pbft.Info) float64 { return truth(i.Primary == o.config.Self) }),
		gauge("bfsd_executed_sequence", "The last batch executed, tentatively or not.", func(i *pbft.Info) float64 { return float64(i.Executed) }),
		gauge("bfsd_committed_sequence", "The last batch executed and committed.", func(i *pbft.Info) float64 { return float64(i.Committed) }),
		gauge("bfsd_stable_sequence", "The last stable checkpoint.", func(i *pbft.Info) float64 { return float64(i.Stable.Seq) }),
		gauge("bfsd_window_low_sequence", "The low water mark h.", func(i *pbft.Info) float64 { return float64(i.Low) }),
		gauge("bfsd_window_high_sequence", "The high water mark H.", func(i *pbft.Info) float64 { return float64(i.High) }),
		gauge("bfsd_in_flight_batches", "Batches proposed and not executed, at the primary.", func(i *pbft.Info) float64 { return float64(i.InFlight) }),
		gauge("bfsd_queued_requests", "Requests that wait to be proposed, at the primary.", func(i *pbft.Info) float64 { return float64(i.Queued) }),
		gauge("bfsd_waiting_requests", "Requests that run the view-change timer.", func(i *pbft.Info) float64 { return float64(i.Waiting) }),
		gauge("bfsd_in_doubt", "1 while the replica may have forgotten what it said, and does not vote.", func(i *pbft.Info) float64 { return truth(i.Doubt) }),
	}
}

func (o *Observer) progressMetrics() []prometheus.Collector {
	report := func() Rejoin { return o.progress.report(time.Now()) }
	gauge := func(name, help string, value func(Rejoin) float64) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, func() float64 { return value(report()) })
	}
	total := func(name, help string, value func(Rejoin) float64) prometheus.Collector {
		return prometheus.NewCounterFunc(prometheus.CounterOpts{Name: name, Help: help}, func() float64 { return value(report()) })
	}
	return []prometheus.Collector{
		gauge("bfsd_ahead_sequence", "How far a correct replica has certainly got, as far as this one knows.", func(r Rejoin) float64 { return float64(r.Target) }),
		gauge("bfsd_behind_batches", "Batches that this replica is behind that.", func(r Rejoin) float64 { return float64(r.behind()) }),
		gauge("bfsd_behind_seconds", "How long it has known of a batch that it still lacks.", func(r Rejoin) float64 { return float64(r.Pace.BehindMs) / 1000 }),
		gauge("bfsd_state_transfer_fetched_bytes", "Bytes of the state transfer under way: fetched, or here already.", func(r Rejoin) float64 { return float64(r.FetchedBytes + r.KeptBytes) }),
		gauge("bfsd_state_transfer_size_bytes", "Bytes of the state that is being fetched, as the others say; 0 while none is.", func(r Rejoin) float64 { return float64(r.StateBytes) }),
		total("bfsd_replayed_batches_total", "Batches executed again from this replica's own log when it started.", func(r Rejoin) float64 { return float64(r.Replayed) }),
		total("bfsd_adopted_batches_total", "Batches that others vouched for (DECIDED).", func(r Rejoin) float64 { return float64(r.Adopted) }),
		total("bfsd_state_transfers_total", "State transfers that were finished.", func(r Rejoin) float64 { return float64(r.Transfers) }),
		total("bfsd_state_transfer_bytes_total", "Bytes fetched by state transfers.", func(r Rejoin) float64 { return float64(r.TransferredBytes) }),
	}
}

func diskCollectors(usage func() store.Usage) []prometheus.Collector {
	gauge := func(name, help string, value func(store.Usage) uint64) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, func() float64 { return float64(value(usage())) })
	}
	total := func(name, help string, value func(store.Usage) uint64) prometheus.Collector {
		return prometheus.NewCounterFunc(prometheus.CounterOpts{Name: name, Help: help}, func() float64 { return float64(value(usage())) })
	}
	return []prometheus.Collector{
		gauge("bfsd_store_bytes", "What the store takes of its disk.", func(u store.Usage) uint64 { return u.Bytes }),
		gauge("bfsd_store_log_bytes", "What the log that is written ahead takes of that.", func(u store.Usage) uint64 { return u.Log }),
		gauge("bfsd_store_free_bytes", "What the store's file system has left; 0 if it does not tell.", func(u store.Usage) uint64 { return u.Free }),
		total("bfsd_store_given_bytes_total", "Bytes of log records and checkpoints that the store was given.", func(u store.Usage) uint64 { return u.Given }),
		total("bfsd_store_written_bytes_total", "Bytes written for them, rewriting included.", func(u store.Usage) uint64 { return u.Written }),
	}
}

func truth(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

// proposals holds the proposal times of the batches in flight. Only the loop uses it.
type proposals [64]struct {
	seq  wire.Seq
	view wire.View
	at   time.Time
}

// proposed records the first PRE-PREPARE of a batch, sent or received.
func (o *Observer) proposed(v auth.Verified) {
	m, ok := v.Message().(*wire.PrePrepare)
	if !ok {
		return
	}
	p := &o.proposals[m.Seq%wire.Seq(len(o.proposals))]
	if p.seq == m.Seq && p.view == m.View || m.Seq <= o.config.Core().Committed {
		return
	}
	p.seq, p.view, p.at = m.Seq, m.View, time.Now()
	o.metrics.batchRequests.Observe(float64(len(m.Batch().Requests)))
	o.metrics.batchBytes.Observe(float64(len(v.Raw())))
}

// decided records that a batch committed.
func (o *Observer) decided(seq wire.Seq) {
	if p := &o.proposals[seq%wire.Seq(len(o.proposals))]; p.seq == seq && !p.at.IsZero() {
		took := time.Since(p.at)
		o.metrics.batchCommit.Observe(took.Seconds())
		o.load.commits++
		o.load.commitTime += took
		p.at = time.Time{}
	}
}
