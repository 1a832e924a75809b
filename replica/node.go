package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/client_golang/prometheus"

	"bfsd/replica/auth"
	"bfsd/replica/config"
	"bfsd/replica/inbox"
	"bfsd/replica/internal/treestore"
	"bfsd/replica/observe"
	"bfsd/replica/pbft"
	"bfsd/replica/peers"
	"bfsd/replica/promise"
	"bfsd/replica/store"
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

// Node is one replica. One goroutine (Run) owns the driver, which has the core and the service; see inbox for the way in
// and outbox for the way out.
type Node struct {
	self     wire.ReplicaID
	cluster  *config.Cluster
	log      *slog.Logger
	fatal    func(string)
	clock    func() time.Time // time of day
	describe func(Snapshot, *observe.Status)
	started  time.Time
	version  string
	observer *observe.Observer
	early    bool // PRE-PREPAREs leave before the primary's own log record

	keys       keys
	verifier   *auth.Verifier
	links      *transport.Transport
	peers      []wire.Principal // the other replicas
	in         *inbox.Inbox
	calls      chan func() // functions to run on the loop
	out        *outbox
	store      *store.Store        // nil: durability memory
	damage     []store.DamageError // found in the store at the start
	spare      spare
	partial    Snapshot // the stored state, if it is not that of the checkpoint
	pageMemory uint64   // see Options
	syncs      syncTimes

	driver  *Driver
	service Service
	cached  CachedService     // nil: the whole state stays in memory
	trees   TreeService       // nil: the store has no index
	keeper  *treestore.Keeper // set with trees, and guarded by worker.writing
	mends   mends
	loads   sync.WaitGroup // see LoadPages
	loaders chan struct{}  // has room for as many as may read pages at a time
	faulty  misbehaviour
	fetch   *fetcher
	giving  *transfer.Giver
	worker  *worker

	loading  *observe.Loading
	replayed atomic.Bool // Run has executed the log
	forbade  atomic.Bool // a read-only client tried to change something, and the log says so

	info     atomic.Pointer[pbft.Info] // the core's summary after the loop's last turn
	received []auth.Verified
	frames   spareFrames
	closing  sync.Once
	reopen   chan struct{} // see Reopen

	reopening sync.Once
	done      chan struct{} // closed when Run has returned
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
	n := &Node{
		self: wire.ReplicaID(self.ID), cluster: o.Cluster, log: o.Log, fatal: o.Fatal, started: time.Now(),
		verifier: auth.NewVerifier(self, o.Cluster.N(), o.Keys), in: inbox.New(),
		calls: make(chan func(), 16), loaders: make(chan struct{}, loadersMost), done: make(chan struct{}), reopen: make(chan struct{}),
		service: o.Service, pageMemory: o.PageMemory, version: o.Version, describe: o.Describe, clock: o.Clock,
	}
	if n.clock == nil {
		n.clock = time.Now
	}
	n.mends = mends{node: n, turn: make(lock, 1), from: peers.New(o.Cluster.N() - 1), waiting: map[wire.Digest]*mend{}, missing: map[wire.Digest]absence{}}
	n.spare.patience = cmp.Or(o.ReadPatience, readPatience)
	n.keys.ring = o.Keys
	n.keys.service, _ = o.Service.(KeyedService)
	if n.loading = o.Loading; n.loading == nil {
		n.loading = new(observe.Loading)
	}
	n.observer = observe.New(observe.Config{
		Self: n.self, N: o.Cluster.N(), InFlight: wire.Seq(o.Cluster.Tunables.BatchWindow), Core: n.info.Load, Loading: n.loading,
	})
	n.loading.Begin(observe.RejoinOpening, 0)
	if o.Metrics != nil {
		if err := n.loading.Register(o.Metrics); err != nil {
			return nil, err
		}
	}
	if n.fatal == nil {
		n.fatal = func(reason string) {
			fmt.Fprintf(os.Stderr, "bfsd: replica %d stops: %s\n", n.self, reason)
			os.Exit(1)
		}
	}
	if !o.Cluster.Optimisations.MACs {
		n.verifier = n.verifier.ExpectSignatures()
	}
	if o.Changes != nil {
		n.verifier = n.verifier.Permit(func(r *wire.Request) bool {
			return !config.ReadsOnly(n.clients(), r.Client) || string(r.Op) == string(wire.LastNumberQuestion()) || !o.Changes(r.Op)
		})
	}
	for _, r := range o.Cluster.Replicas {
		if r.ID != n.self {
			n.peers = append(n.peers, wire.Principal{Role: wire.RoleReplica, ID: uint32(r.ID)})
		}
	}
	var err error
	if n.faulty, err = newMisbehaviour(n.self); err != nil {
		return nil, err
	}
	rec, persisted, err := n.openStore(o)
	if err != nil {
		return nil, err
	}
	n.keys.install(n, true)
	cfg := coreConfig(n.cluster, n.self, n.service, n.clock)
	cfg.LeaveGaps = true
	n.early = cfg.EarlyPropose
	required := uint32(0)
	if n.store != nil {
		required = n.store.Required()
	}
	n.driver, err = NewDriver(DriverConfig{
		Core: cfg, Recovered: rec, Service: n.service, Stable: persisted, Machine: (*machine)(n), Verifier: n.verifier,
		Term: promise.Term, Unfollow: !o.Cluster.Optimisations.Following, Required: required, Log: n.log,
	})
	if err != nil {
		return nil, errors.Join(err, n.closeStore())
	}
	n.links, err = transport.New(transport.Config{
		Self: self, Keys: o.Keys, Peers: transport.Peers(o.Cluster, self), Listener: o.Listener, Handler: n.receive, Log: o.Log,
		HandshakesTotal: o.Handshakes, Dial: o.Dial, Sent: n.frames.sent,
	})
	if err != nil {
		return nil, errors.Join(fmt.Errorf("opening replica %d: %w", n.self, err), n.closeStore())
	}
	n.admitMembers()
	n.out = newOutbox(n.store, n.send, n.storeFailed)
	n.out.watch = n.watchSync
	n.worker = newWorker(n)
	n.fetch = newFetcher(n)
	n.giving = transfer.NewGiver(n.giveState)
	n.publish()
	if o.Metrics != nil {
		if err := n.register(o.Metrics); err != nil {
			return nil, errors.Join(err, n.closeStore())
		}
	}
	for _, d := range n.damage {
		n.observer.StoreFault(string(d.Kind) + " damaged")
	}
	return n, nil
}

func (n *Node) register(reg prometheus.Registerer) error {
	from := observe.Sources{Durability: string(n.cluster.Durability), Links: n.links.Stats, Promises: n.driver.followers.counted}
	if n.store != nil {
		from.Store = n.store.Usage
	}
	if n.keys.service != nil {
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

// now is the core's monotonic clock in nanoseconds.
func (n *Node) now() int64 { return int64(time.Since(n.started)) }

// Transport returns the node's links, for the client in the same process.
func (n *Node) Transport() *transport.Transport { return n.links }

// receive verifies a frame and queues it for the loop. It runs on the link's reader goroutine.
func (n *Node) receive(from wire.Principal, frame []byte) {
	v, err := n.verifier.Verify(from, frame)
	if errors.Is(err, auth.ErrForbidden) {
		n.observer.Refused(from, err)
		if !n.forbade.Swap(true) {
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
		if !n.mayCopy(m.Client) {
			n.observer.Refused(from, auth.ErrForbidden)
			n.log.Warn("refused to send the state to a client without backup = true in cluster.toml", "client", m.Client)
			return
		}
		n.giving.Put(from, v)
	case *wire.Data, *wire.MetaData:
		n.mends.deliver(m)
		n.fetch.deliver(m)
	case *wire.Rules:
		n.driver.HearRules(m)
	default:
		n.in.Put(from, v)
	}
}

// send hands a frame to a link. A full queue drops it; the protocol retransmits.
func (n *Node) send(to wire.Principal, frame []byte) { n.links.Send(to, frame) }

// Run handles events until the context ends, then flushes the outbox and closes the node.
func (n *Node) Run(ctx context.Context) error {
	defer n.close()
	defer n.stopAtLostPage()
	pulse := newPulse()
	defer pulse.timer.Stop()
	n.loading.Begin(observe.RejoinReplay, 0)
	n.driver.Begin()
	n.links.Start()
	n.observer.Replayed(n.driver.Info())
	n.loading.Begin(observe.RejoinNone, 0)
	n.mends.stop = ctx.Done()
	n.replayed.Store(true)
	go n.watchSpare(ctx)
	if n.keeper != nil {
		n.worker.do(n.worker.goOnTidying)
	}
	n.loads.Go(func() { n.scrub(ctx) })
	if n.cluster.Genesis != nil || n.store != nil && n.store.Usage().Bytes >= worthFreeing {
		go debug.FreeOSMemory() // reading the store takes several times the size of the log
	}
	n.out.flush()
	n.publish()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-n.in.Ready:
		case now := <-pulse.timer.C:
			pulse.ticked(now)
			n.driver.Old, n.driver.Unsynced = n.oldPeers(), int64(n.out.unsynced())
			n.driver.Tick(n.lostPeers())
			n.observer.Tick(now, n.driver.core, n.links.Connected)
		case f := <-n.calls:
			f()
		}
		n.received = n.in.Take(n.received[:0], messagesPerTurn)
		for i := range n.received {
			n.observer.Received(n.received[i])
			n.driver.Receive(n.received[i])
			n.received[i] = auth.Verified{}
		}
		n.out.flush()
		n.publish()
		pulse.adapt(n.driver.Idle())
	}
}

// lostPeers returns the replicas without a link, as a set.
func (n *Node) lostPeers() (lost uint64) {
	for _, p := range n.peers {
		if !n.links.Connected(p) {
			lost |= 1 << p.ID
		}
	}
	return lost
}

// oldPeers returns the replicas whose links show that they send no REQUEST-ACK (pbft.Tick).
func (n *Node) oldPeers() (old uint64) {
	for _, p := range n.peers {
		if version := n.links.Speaks(p); version > 0 && version < wire.Since(wire.KindRequestAck) {
			old |= 1 << p.ID
		}
	}
	return old
}

// publish makes the core's summary readable by other goroutines.
func (n *Node) publish() {
	info := n.driver.Info()
	n.info.Store(&info)
}

// post queues f for the loop; it gives up when the node has stopped.
func (n *Node) post(f func()) { n.postUntil(context.Background(), f) }

// postUntil is post that also gives up when ctx ends. It reports whether f was queued; a stopping loop may still skip
// it.
func (n *Node) postUntil(ctx context.Context, f func()) bool {
	select {
	case n.calls <- f:
		return true
	case <-n.done:
	case <-ctx.Done():
	}
	return false
}

// onLoop runs f on the loop and waits for it; false when the node stops or the context ends first.
func (n *Node) onLoop(ctx context.Context, f func()) bool {
	ran := make(chan struct{})
	if !n.postUntil(ctx, func() { f(); close(ran) }) {
		return false
	}
	select {
	case <-ran:
		return true
	case <-n.done:
	case <-ctx.Done():
	}
	return false
}

// Close ends the node, whether or not Run was called.
func (n *Node) Close() { n.close() }

func (n *Node) close() {
	n.closing.Do(func() {
		close(n.done)
		n.in.Close()
		n.giving.Close()
		n.fetch.cancel()
		n.out.close() // which may give the worker its last jobs
		n.worker.close()
		n.fetch.cache.Close()
		n.loads.Wait()
		n.links.Close()
		if err := n.closeStore(); err != nil {
			n.log.Error("closing the store", "replica", n.self, "err", err)
		}
	})
}

func (n *Node) closeStore() error {
	if n.store == nil {
		return nil
	}
	return n.store.Close()
}
