package worlds

import (
	"errors"
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"bfsd/internal/server/fsservice"
	"bfsd/internal/test/scrape"
	"bfsd/internal/test/world"
	"bfsd/replica"
	"bfsd/replica/lease"
)

const (
	restartAfter = 300 * time.Millisecond // of a replica that has ended
	diskPatience = 10 * time.Second       // replica.Options.ReadPatience; no disk is away for half as long

	// hastyPatience is that of some replicas. They often go on without a store that the disk cannot
	// read, and must rejoin their group or take the store back.
	hastyPatience = 200 * time.Millisecond
)

// host starts a replica again whenever it ends, as systemd does.
type host struct {
	*world.Replica
	w       *life
	wait    time.Duration       // for its disk, at a start
	flush   time.Duration       // of its sound disk
	metrics prometheus.Gatherer // of its last node

	mu   sync.Mutex
	held int // by so many faults
}

// supervise runs a replica until the test ends.
func (w *life) supervise(r *world.Replica, wait time.Duration) {
	h := &host{Replica: r, w: w, wait: wait, flush: r.Disk.State().Flush, metrics: prometheus.NewRegistry()}
	w.hosts = append(w.hosts, h)
	w.hostOf.Store(r, h)
	h.Launch()
	w.background.Go(func() {
		defer h.checkStore()
		for ctx := w.T.Context(); ctx.Err() == nil; {
			select {
			case <-h.Ended():
			case <-ctx.Done():
			}
			// Faults may stop a replica at once, or keep it from starting.
			if err := h.Stop(); err != nil && h.Started() && !errors.Is(err, world.ErrFatal) {
				w.failf("%s: %v", h.Name, err)
			}
			if !h.Started() { // what a dead process went on to find in its copy of the disk does not count
				h.metrics = prometheus.NewRegistry()
			}
			time.Sleep(restartAfter)
			for ctx.Err() == nil && !h.launch() {
				time.Sleep(10 * time.Millisecond)
			}
		}
	})
}

func (h *host) launch() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.held == 0 {
		h.Launch()
	}
	return h.held == 0
}

// configure is world.Options.Node.
func (w *life) configure(r *world.Replica, o *replica.Options) {
	found, _ := w.hostOf.Load(r)
	h := found.(*host)
	h.checkStore()
	h.metrics, o.ReadPatience = o.Metrics.(prometheus.Gatherer), h.wait
	if r == w.liar {
		o.Service = liar{o.Service.(*fsservice.Service)}
	}
}

// liar makes a replica say that it watches objects, but recall none of them, and hold back no reply
// for that. It is correct otherwise, so f others may still fail.
type liar struct{ *fsservice.Service }

// Changed names only a new object that does not exist.
func (liar) Changed() (objects []lease.Object, made int) { return []lease.Object{1 << 60}, 1 }

// checkStore fails the run if the last node took its store for damaged: no fault damages one. A
// hasty replica may only have given up waiting for it.
func (h *host) checkStore() {
	for fault := range h.w.counted(h.metrics, "bfsd_store_faults_total") {
		if strings.HasSuffix(fault, "damaged") && (h.wait != hastyPatience || fault != "database_damaged") {
			h.w.failf("%s takes its sound store for damaged: %s", h.Name, fault)
		}
	}
}

// counted returns the counters of a metric that are not zero, by their first label.
func (w *life) counted(metrics prometheus.Gatherer, name string) map[string]float64 {
	m := scrape.Gather(w.T, metrics)
	if !m.Has("bfsd_view_changes_total") && !m.Has("bfsd_store_faults_total") { // no node has started
		return nil
	}
	counts := m.ByLabel(name)
	maps.DeleteFunc(counts, func(_ string, count float64) bool { return count == 0 })
	return counts
}

// kill ends the replica. The machine starts no other until the returned function is called.
func (h *host) kill(power bool, kept int) (start func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.held++; power {
		h.CutPower(kept)
	} else {
		h.Kill()
	}
	return func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.held--
	}
}
