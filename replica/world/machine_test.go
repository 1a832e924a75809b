package world

import (
	"context"
	"math/rand/v2"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"bfsd/replica"
	"bfsd/replica/auth"
)

// port is where replicas listen.
const port = 7000

func replicaIP(i int) netip.Addr { return netip.AddrFrom4([4]byte{10, 0, 0, byte(1 + i)}) }

func clientIP(i int) netip.Addr { return netip.AddrFrom4([4]byte{10, 0, 1, byte(1 + i)}) }

// host is a machine that runs a replica, and starts it again whenever it ends, as systemd does.
type host struct {
	*machine
	w    *world
	id   int
	keys *auth.Keyring
	disk *disk
	wait time.Duration // for its disk, at a start
	skew atomic.Int64  // of its clock, in nanoseconds

	mu      sync.Mutex
	current *process // nil: none runs
	held    int      // by so many faults
	free    chan struct{}
}

const (
	restartAfter = 300 * time.Millisecond // of a replica that has ended
	diskPatience = 10 * time.Second       // replica.Options.ReadPatience; no disk is away for half as long

	// hastyPatience is that of some replicas. They often go on without a store that the disk cannot read, and must
	// rejoin their group or take the store back.
	hastyPatience = 200 * time.Millisecond
)

// process is one run of a replica.
type process struct {
	host  *host
	mount *mount
	node  atomic.Pointer[replica.Node]
	ctx   context.Context
	stop  context.CancelFunc
	dying sync.Once
}

// supervise runs replicas until ctx ends.
func (h *host) supervise(ctx context.Context) {
	for ctx.Err() == nil {
		h.mu.Lock()
		free := h.free
		h.mu.Unlock()
		select {
		case <-free:
			h.run(ctx)
		case <-ctx.Done():
		}
		select {
		case <-time.After(restartAfter):
		case <-ctx.Done():
		}
	}
}

// run runs a replica to its end.
func (h *host) run(ctx context.Context) {
	p := &process{host: h}
	p.ctx, p.stop = context.WithCancel(ctx)
	defer p.stop()
	h.mu.Lock()
	if h.held > 0 {
		h.mu.Unlock()
		return
	}
	m, fs := h.disk.mount()
	p.mount, h.current = m, p
	door := h.listen(p, port)
	h.mu.Unlock()
	defer func() {
		door.Close()
		h.mu.Lock()
		defer h.mu.Unlock()
		h.current = nil
	}()
	metrics := prometheus.NewRegistry()
	node, err := replica.Open(replica.Options{
		Cluster: h.w.cluster, Keys: h.keys, Service: h.w.service(), StoreDir: "/store", StoreFS: fs, Listener: door, Dial: h.dialer(p),
		Log: h.w.log(p.ctx, h.keys.Self()), Metrics: metrics, Clock: func() time.Time { return time.Now().Add(time.Duration(h.skew.Load())) },
		Stop: p.ctx.Done(), ReadPatience: h.wait, PageMemory: 1, // every stored page leaves memory
		Fatal: func(reason string) {
			h.w.tracef("replica %d stops: %s", h.id, reason)
			p.die(false, 100, rand.New(rand.NewPCG(0, 0)))
		},
	})
	if err != nil {
		h.w.tracef("replica %d does not start: %v", h.id, err)
		return
	}
	defer node.Close()
	h.soundStore(metrics)
	p.node.Store(node)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		select {
		case <-node.Reopen():
			h.w.tracef("replica %d starts anew with its old store", h.id)
			p.stop()
		case <-p.ctx.Done():
		}
	}()
	if err := node.Run(p.ctx); err != nil {
		h.w.failf("replica %d: %v", h.id, err)
	}
	p.stop()
	<-ended
}

// soundStore fails the run if a replica takes its store for damaged: no fault damages one. A hasty replica may only have
// given up waiting for it.
func (h *host) soundStore(metrics *prometheus.Registry) {
	families, err := metrics.Gather()
	if err != nil {
		h.w.failf("the metrics of replica %d: %v", h.id, err)
	}
	for _, f := range families {
		if f.GetName() != "bfsd_store_faults_total" {
			continue
		}
		for _, m := range f.GetMetric() {
			fault := m.GetLabel()[0].GetValue()
			if strings.HasSuffix(fault, "damaged") && m.GetCounter().GetValue() > 0 && (h.wait != hastyPatience || fault != "database_damaged") {
				h.w.failf("replica %d takes its sound store for damaged: %s", h.id, fault)
			}
		}
	}
}

// die ends a process at once: what its goroutines still do reaches neither the network nor the disk. kept is for
// mount.unmount.
func (p *process) die(power bool, kept int, rng *rand.Rand) {
	p.dying.Do(func() {
		p.host.net.bury(p.host.machine, p, power)
		p.mount.unmount(kept, rng)
		p.stop()
	})
}

// kill ends the running replica, if there is one. The machine starts no other until the returned function is called.
func (h *host) kill(power bool, kept int, rng *rand.Rand) (start func()) {
	h.mu.Lock()
	if h.held++; h.held == 1 {
		h.free = make(chan struct{})
	}
	p := h.current
	h.mu.Unlock()
	if p != nil {
		p.die(power, kept, rng)
	}
	return func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		if h.held--; h.held == 0 {
			h.net.wakeUp(h.machine)
			close(h.free)
		}
	}
}

// serving returns the replica if it has started.
func (h *host) serving() *replica.Node {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.current == nil || h.current.ctx.Err() != nil {
		return nil
	}
	return h.current.node.Load()
}
