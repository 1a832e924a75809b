package observe

import (
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"bfsd/replica/wire"
)

// Loading tracks a replica's start: it reads its checkpoint, checks it against the certificate and replays its log,
// which takes a while with a large state. The zero value is ready to use; methods are safe on any goroutine.
type Loading struct {
	mu    sync.Mutex
	began time.Time // when Open was called
	how   RejoinHow
	since time.Time     // start of this phase
	done  atomic.Uint64 // bytes of the checkpoint read
	total uint64        // 0: unknown
	took  time.Duration
	stuck atomic.Bool // the disk cannot be read
}

// Begin starts a phase; RejoinNone ends the last one.
func (l *Loading) Begin(how RejoinHow, total uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	if l.began.IsZero() {
		l.began = now
	}
	l.how, l.since = how, now
	switch how {
	case RejoinLoading:
		l.done.Store(0)
		l.total = total
	case RejoinNone:
		l.took = now.Sub(l.began)
	default:
	}
}

// Waits records whether the start waits for a disk that cannot be read.
func (l *Loading) Waits(stuck bool) { l.stuck.Store(stuck) }

// Pages wraps pairs to count the bytes read.
func (l *Loading) Pages(pairs func(yield func(key, value []byte) error) error) func(yield func(key, value []byte) error) error {
	return func(yield func(key, value []byte) error) error {
		return pairs(func(key, value []byte) error {
			l.done.Add(uint64(len(key) + len(value)))
			return yield(key, value)
		})
	}
}

// report fills in the current phase, or the duration of a finished start.
func (l *Loading) report(r *Rejoin, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	r.LoadedBytes, r.LoadMs = l.done.Load(), l.took.Milliseconds()
	if l.how == RejoinNone {
		return
	}
	r.How, r.LeftMs = l.how, -1
	r.LoadMs = now.Sub(l.began).Milliseconds()
	if l.how == RejoinLoading {
		r.StateBytes = l.total // from the disk, so possibly wrong
		r.Rate = rate(float64(r.LoadedBytes), now.Sub(l.since))
		if l.total > 0 {
			r.LeftMs = left(float64(l.total-min(l.total, r.LoadedBytes)), r.Rate)
		}
	}
}

// Status is the replica's status before Open has returned.
func (l *Loading) Status(id wire.ReplicaID, durability string) Status {
	s := Status{ID: uint32(id), PID: os.Getpid(), Durability: durability}
	l.report(&s.Rejoin, time.Now())
	if s.Rejoin.How == RejoinNone {
		s.Rejoin.How, s.Rejoin.LeftMs = RejoinOpening, -1
	}
	s.UptimeMs = s.Rejoin.LoadMs
	return s
}

// Register registers the metrics of the start.
func (l *Loading) Register(reg prometheus.Registerer) error {
	return register(reg, prometheus.CollectorFunc(func(to chan<- prometheus.Metric) {
		out := scrape(to)
		var r Rejoin
		l.report(&r, time.Now())
		out.gauge("bfsd_loading", "1 while the replica reads its checkpoint and its log, before it can take part.", truth(r.How != RejoinNone))
		out.gauge("bfsd_loaded_bytes", "Bytes of the checkpoint read at the start.", float64(r.LoadedBytes))
		out.gauge("bfsd_loading_size_bytes", "Bytes of the checkpoint that is being read; 0 when none is, or if that is not known.", float64(r.StateBytes))
		out.gauge("bfsd_store_unreadable", "1 while the start waits for a disk that cannot be read.", truth(l.stuck.Load()))
		out.gauge("bfsd_load_seconds", "How long the start took, or takes so far.", float64(r.LoadMs)/1000)
	}))
}
