package replica

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/client_golang/prometheus"

	"bfsd/replica/auth"
	"bfsd/replica/config"
	"bfsd/replica/inbox"
	"bfsd/replica/internal/eventloop"
	"bfsd/replica/internal/outbox"
	"bfsd/replica/internal/repair"
	"bfsd/replica/observe"
	"bfsd/replica/pbft"
	"bfsd/replica/promise"
	"bfsd/replica/transfer"
	"bfsd/replica/transport"
	"bfsd/replica/wire"
)

// Options configure a node.
type Options struct {
	Cluster  *config.Cluster
	Keys     *auth.Keyring // of one of the cluster's replicas
	Service  Service       // new and empty; the node owns it
	Genesis  string        // file with the cluster's initial state, if its configuration names one
	StoreDir string        // for the log and the checkpoints; unused with durability memory
	StoreFS  vfs.FS        // nil: the operating system's; tests inject faults
	// PageMemory is how many bytes of stored pages stay in memory, if the service can do without the others. 0: all.
	PageMemory uint64
	Listener   net.Listener // for peers and clients; the node closes it
	// Dial connects to other replicas; nil: by TCP.
	Dial transport.Dial
	// Handshakes limits connections that are not authenticated yet; 0: the transport's default.
	Handshakes int
	Log        *slog.Logger
	Metrics    prometheus.Registerer
	Version    string // the build, shown in the status
	// Describe adds facts from the service's state to a status; it runs on the caller's goroutine. nil: nothing is
	// added.
	Describe func(Snapshot, *observe.Status)
	// Changes reports whether an operation may modify the state; read-only clients (config.ReadsOnly) are refused
	// those. nil: no operation is refused.
	Changes func(op []byte) bool
	// Clock is the time of day that Propose and Check get; nil: time.Now.
	Clock func() time.Time
	// Loading reports the progress of the start, even before Open returns. Optional.
	Loading *observe.Loading
	// Stop ends the wait for a disk that cannot be read at the start. nil: only time does.
	Stop <-chan struct{}
	// ReadPatience is how long to wait for it; 0: readPatience.
	ReadPatience time.Duration
	// Fatal is called at most once, when the log cannot be written: the node must stop at once, or it might later
	// contradict its own votes. nil: the process exits with a message on standard error.
	Fatal func(reason string)
}

// Node is one replica. One goroutine (Run) owns the driver, which has the core and the service; see
// inbox for the way in and outbox for the way out. Every other job has a type that says which
// goroutines use it. Open connects them; only the driver and the links call back into the Node.
type Node struct {
	*incarnation
	describe func(Snapshot, *observe.Status)
	version  string

	driver   *Driver
	verifier *auth.Verifier
	in       *inbox.Inbox
	calls    *eventloop.Calls
	info     atomic.Pointer[pbft.Info] // the core's summary after the loop's last turn

	keys   *keys
	net    *sender
	disk   *storage
	worker *worker
	fetch  *fetcher
	giving *transfer.Giver
	loads  *eventloop.Pool // reads pages

	closing sync.Once
}

// loadersMost is how many reads a disk gets at a time from the service. Solid-state disks are faster with several.
const loadersMost = 16

// messagesPerTurn bounds the messages handled before the loop reads the clock and flushes the outbox.
const messagesPerTurn = 128

// worthFreeing is the size of a store, in bytes, from which on the memory that reading it took goes back to the operating
// system at once. For less, the garbage collection and new page faults cost more than the memory is worth.
const worthFreeing = 16 << 20

// Open restores a node from its store. Run replays the log and only then accepts connections, because the log may
// replace clients' keys. Earlier processes of the replica must have ended before the call.
func Open(o Options) (*Node, error) {
	self := o.Keys.Self()
	if self.Role != wire.RoleReplica || int(self.ID) >= o.Cluster.N() {
		return nil, fmt.Errorf("opening a replica: the key file belongs to %v, not to one of the %d replicas", self, o.Cluster.N())
	}
	n := &Node{describe: o.Describe, version: o.Version, verifier: auth.NewVerifier(self, o.Cluster.N(), o.Keys), in: inbox.New()}
	n.incarnation = newIncarnation(o, n.info.Load)
	n.keys = &keys{incarnation: n.incarnation, ring: o.Keys}
	n.disk = newStorage(n.incarnation, o)
	n.loading.Begin(observe.RejoinOpening, 0)
	if o.Metrics != nil {
		if err := n.loading.Register(o.Metrics); err != nil {
			return nil, err
		}
	}
	if !o.Cluster.Optimisations.MACs {
		n.verifier = n.verifier.ExpectSignatures()
	}
	if o.Changes != nil {
		n.verifier = n.verifier.Permit(func(r *wire.Request) bool {
			return !config.ReadsOnly(n.keys.clients(), r.Client) || string(r.Op) == string(wire.LastNumberQuestion()) || !o.Changes(r.Op)
		})
	}
	n.net = &sender{incarnation: n.incarnation, verifier: n.verifier}
	for _, r := range o.Cluster.Replicas {
		if r.ID != n.self {
			n.net.peers = append(n.net.peers, wire.Principal{Role: wire.RoleReplica, ID: uint32(r.ID)})
		}
	}
	var err error
	if n.net.faulty, err = newMisbehaviour(n.self); err != nil {
		return nil, err
	}
	rec, persisted, err := n.disk.openStore(o)
	if err != nil {
		return nil, err
	}
	n.keys.install(true)
	cfg := coreConfig(n.cluster, n.self, n.service, n.clock)
	cfg.LeaveGaps = true
	n.net.early = cfg.EarlyPropose
	required := uint32(0)
	if n.disk.store != nil {
		required = n.disk.store.Required()
	}
	n.driver, err = NewDriver(DriverConfig{
		Core: cfg, Recovered: rec, Service: o.Service, Stable: persisted, Machine: (*machine)(n), Verifier: n.verifier,
		Term: promise.Term, Unfollow: !o.Cluster.Optimisations.Following, Required: required, Log: n.log,
	})
	if err != nil {
		return nil, errors.Join(err, n.disk.closeStore())
	}
	n.net.links, err = transport.New(transport.Config{
		Self: self, Keys: o.Keys, Peers: transport.Peers(o.Cluster, self), Listener: o.Listener, Handler: n.receive, Log: o.Log,
		HandshakesTotal: o.Handshakes, Dial: o.Dial, Sent: n.net.frames.Sent,
	})
	if err != nil {
		return nil, errors.Join(fmt.Errorf("opening replica %d: %w", n.self, err), n.disk.closeStore())
	}
	n.startJobs()
	n.publish()
	if o.Metrics != nil {
		if err := n.register(o.Metrics); err != nil {
			return nil, errors.Join(err, n.disk.closeStore())
		}
	}
	for _, d := range n.disk.damage {
		n.observer.StoreFault(string(d.Kind) + " damaged")
	}
	return n, nil
}

// startJobs connects the jobs that need the store, the driver and the links, and starts their
// goroutines. The links must not have started.
func (n *Node) startJobs() {
	states, mends := n.driver.states, &n.disk.mends
	n.keys.links = n.net.links
	n.keys.admitMembers()
	n.calls = eventloop.NewCalls(n.done)
	n.loads = eventloop.NewPool(n.calls, loadersMost)
	n.net.out = outbox.New(n.disk.store, n.net.send, n.storeFailed, n.disk.watchSync)
	n.worker = newWorker(n.disk, states)
	n.fetch = &fetcher{incarnation: n.incarnation, driver: n.driver, calls: n.calls, net: n.net, disk: n.disk, worker: n.worker}
	n.giving = transfer.NewGiver((&giver{incarnation: n.incarnation, net: n.net, states: states}).giveState)
	mends.worker = n.worker
	mends.peers = repair.New(repair.Config{
		Self: n.self, Peers: n.net.peers, Done: n.done, Now: n.now, Send: n.net.send,
		Waiting: n.in.Drop, Began: mends.lost, Ended: mends.rewrite,
		Root: func() wire.Digest {
			stable, _ := states.Newest()
			return stable.At.Root
		},
	})
}

func (n *Node) register(reg prometheus.Registerer) error {
	from := observe.Sources{Durability: string(n.cluster.Durability), Links: n.net.links.Stats, Promises: n.driver.followers.counted}
	if n.disk.store != nil {
		from.Store = n.disk.store.Usage
	}
	if n.service.offers().keys {
		from.ReplacedKeys = n.keys.count
	}
	return n.observer.Register(reg, from)
}

// coreConfig configures the core of a replica.
func coreConfig(cluster *config.Cluster, self wire.ReplicaID, service Service, clock func() time.Time) pbft.Config {
	t, on := &cluster.Tunables, &cluster.Optimisations
	requests, window := cluster.Batch()
	cfg := pbft.Config{
		ID: self, F: cluster.F(), Slots: t.ClientSlots,
		CheckpointInterval: int(t.CheckpointInterval), BatchWindow: window, BatchRequests: requests,
		BatchBytes: t.BatchBytes, InlineBytes: cluster.LargeRequestBytes(),
		NoTentative: !on.Tentative, NoDigestReplies: !on.DigestReplies, NoReadOnly: !on.ReadOnly, NoPiggyback: !on.Piggyback,
		Volatile:          cluster.Durability == config.Memory,
		EarlyPropose:      cluster.Durability == config.Disk && on.EarlyPropose,
		ViewChangeTimeout: t.ViewChangeTimeout().Nanoseconds(),
		// The core's clock is monotonic, so setting the machine's clock starts no view change. The choice is a time of
		// day.
		Propose: func(int64) []byte { return service.Propose(clock().UnixNano()) },
		Check:   func(choice []byte, _ int64) error { return service.Check(choice, clock().UnixNano()) },
	}
	for _, r := range cluster.Replicas { // a replica's own front end is the client with the same number; gateways' numbers are higher
		cfg.Clients = append(cfg.Clients, wire.ClientID(r.ID))
	}
	for _, c := range cluster.Clients {
		cfg.Clients = append(cfg.Clients, c.ID)
	}
	return cfg
}

// Transport returns the node's links, for the client in the same process.
func (n *Node) Transport() *transport.Transport { return n.net.links }

// receive verifies a frame and queues it for the loop. It runs on the link's reader goroutine.
func (n *Node) receive(from wire.Principal, frame []byte) {
	v, err := n.verifier.Verify(from, frame)
	if errors.Is(err, auth.ErrForbidden) {
		n.observer.Refused(from, err)
		if !n.keys.forbade.Swap(true) {
			n.log.Warn("the key of a client that may only read was used to change something; unless that was a mistake, replace the key", "from", from, "err", err)
		}
		return
	}
	if err != nil && passedOn(from, frame, err) {
		n.observer.RefusedPassedOn(from, err)
		return
	}
	if err != nil {
		n.observer.Refused(from, err)
		n.log.Debug("message refused", "from", from, "err", err)
		return
	}
	switch m := v.Message().(type) {
	case *wire.Fetch:
		n.giving.Put(from, v)
	case *wire.ClientFetch:
		if !n.keys.mayCopy(m.Client) {
			n.observer.Refused(from, auth.ErrForbidden)
			n.log.Warn("refused to send the state to a client without backup = true in cluster.toml", "client", m.Client)
			return
		}
		n.giving.Put(from, v)
	case *wire.Data, *wire.MetaData:
		n.disk.mends.peers.Deliver(m)
		n.fetch.deliver(m)
	case *wire.Rules:
		n.driver.HearRules(m)
	default:
		n.in.Put(from, v)
	}
}

// Run handles events until the context ends, then flushes the outbox and closes the node.
func (n *Node) Run(ctx context.Context) error {
	defer n.close()
	defer n.disk.stopAtLostPage()
	ticker := eventloop.NewTicker()
	defer ticker.Stop()
	n.loading.Begin(observe.RejoinReplay, 0)
	n.driver.Begin()
	n.net.links.Start()
	n.observer.Replayed(n.driver.Info())
	n.loading.Begin(observe.RejoinNone, 0)
	n.disk.mends.peers.StopAt(ctx.Done())
	n.replayed.Store(true)
	go n.disk.watchSpare(ctx)
	if n.disk.keeper != nil {
		n.worker.jobs.Do(n.worker.goOnTidying)
	}
	n.loads.Go(func() { n.disk.scrub(ctx, n.driver.states) })
	if n.cluster.Genesis != nil || n.disk.store != nil && n.disk.store.Usage().Bytes >= worthFreeing {
		go debug.FreeOSMemory() // reading the store takes several times the size of the log
	}
	n.net.out.Flush()
	n.publish()
	var received []auth.Verified
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-n.in.Ready:
		case now := <-ticker.C():
			ticker.Ticked(now)
			n.driver.Old, n.driver.Unsynced = n.net.oldPeers(), int64(n.net.out.Unsynced())
			n.driver.Tick(n.net.lostPeers())
			n.observer.Tick(now, n.driver.core, n.net.links.Connected)
		case f := <-n.calls.C():
			f()
		}
		received = n.in.Take(received[:0], messagesPerTurn)
		for i := range received {
			n.observer.Received(received[i])
			n.driver.Receive(received[i])
			received[i] = auth.Verified{}
		}
		n.net.out.Flush()
		n.publish()
		ticker.Adapt(n.driver.Idle())
	}
}

// publish makes the core's summary readable by other goroutines.
func (n *Node) publish() {
	info := n.driver.Info()
	n.info.Store(&info)
}

// Close ends the node, whether or not Run was called.
func (n *Node) Close() { n.close() }

func (n *Node) close() {
	n.closing.Do(func() {
		close(n.done)
		n.in.Close()
		n.giving.Close()
		n.fetch.cancel()
		n.net.out.Close() // which may give the worker its last jobs
		n.worker.jobs.Close()
		n.worker.cache.Close()
		n.loads.Wait()
		n.net.links.Close()
		if err := n.disk.closeStore(); err != nil {
			n.log.Error("closing the store", "replica", n.self, "err", err)
		}
	})
}
