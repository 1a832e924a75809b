package transfer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"bfsd/replica/auth"
	"bfsd/replica/client"
	"bfsd/replica/config"
	"bfsd/replica/transport"
	"bfsd/replica/wire"
)

// CopyOptions configure Copy.
type CopyOptions struct {
	Cluster *config.Cluster
	Keys    *auth.Keyring // of a client with backup = true
	Service Target        // new and empty
	// Probe is an operation that changes nothing. It is ordered, so the copy holds everything that was answered before
	// Copy was called. nil: the newest stable checkpoint of any replica will do, and no quorum is needed. It may have a
	// change that clients that follow the group learn of half a second later.
	Probe []byte
	// Progress is called now and then with the bytes fetched and the total that the replicas report (0: not known yet).
	Progress func(fetched, size uint64)
	// Each, unless nil, is given the pairs of each state that is tried, as Service.Restore gives them. Its error ends the copy.
	Each func(key, value []byte) error
	Log  *slog.Logger
}

// Target is the part of a replica.Service that receives a copy.
type Target interface {
	// Restore replaces the state by the one with the given root. See replica.Service. It should go on where a failed one stopped, or a
	// copy over a slow line may never end.
	Restore(root wire.Digest, fetch Fetch, kept func(bytes uint64), each func(key, value []byte) error) error
	// Replies calls yield for every reply that the state records, in order of client and slot.
	Replies(yield func(c wire.ClientID, slot wire.Slot, number uint64, result []byte) bool)
}

// Copied identifies the copied state and proves its root.
type Copied struct {
	At    wire.CheckpointRef
	Proof wire.Certificate // at least f+1 signatures
	Bytes uint64           // fetched
}

const (
	// copyPoll is how often replicas are asked for their newest stable checkpoint.
	copyPoll = 50 * time.Millisecond
	// copyGrace is how long a copy without a probe waits for more replicas after the first proven checkpoint.
	copyGrace = time.Second
	// copyAttempts bounds the checkpoints tried without progress. One fails if the replicas drop it during the fetch or if it is older
	// than the probe.
	copyAttempts = 20
	// copyKept bounds the CHECKPOINTs remembered from each replica.
	copyKept = 8
)

// Copy copies the state of a running group into a service by state transfer. It fetches from all replicas at once and
// checks each node against a root that f+1 of them signed, so f faulty replicas cannot falsify the copy. Nor can they
// pass off an old state: the copy holds the reply to an operation that the group ordered after Copy began.
//
// Checkpoints are some batches apart, so Copy orders the probe repeatedly until the next one.
func Copy(ctx context.Context, o CopyOptions) (Copied, error) {
	c, err := newCopier(o)
	if err != nil {
		return Copied{}, fmt.Errorf("copying the state: %w", err)
	}
	defer c.links.Close()
	defer c.calls.Close()
	var done Copied
	if o.Probe == nil {
		done, err = c.newest(ctx)
	} else {
		done, err = c.upToDate(ctx)
	}
	if err != nil {
		return Copied{}, fmt.Errorf("copying the state: %w", err)
	}
	return done, nil
}

type copier struct {
	o     CopyOptions
	self  wire.ClientID
	links *transport.Transport
	calls *client.Client

	verifier *auth.Verifier
	current  atomic.Pointer[Fetcher]
	cache    *Cache
	stuck    error   // of Each
	bytes    uint64  // total fetched
	share    float64 // the largest part of a state that an attempt has had
	vain     int     // attempts that got no further

	mu       sync.Mutex
	signed   [][]*wire.Checkpoint // by replica: its CHECKPOINTs, newest last
	answered []bool               // by replica: it reported its newest stable checkpoint
	news     chan struct{}        // holds a token after signed or answered changed
}

func newCopier(o CopyOptions) (*copier, error) {
	self := o.Keys.Self()
	if self.Role != wire.RoleClient {
		return nil, fmt.Errorf("the key belongs to %v; it must be a client's, with backup = true in cluster.toml", self)
	}
	n := o.Cluster.N()
	c := &copier{
		o: o, self: wire.ClientID(self.ID), verifier: auth.NewVerifier(self, n, o.Keys), cache: NoCache(),
		signed: make([][]*wire.Checkpoint, n), answered: make([]bool, n), news: make(chan struct{}, 1),
	}
	var err error
	c.links, err = transport.New(transport.Config{
		Self: self, Keys: o.Keys, Peers: transport.Peers(o.Cluster, self), Handler: c.receive, Log: o.Log,
	})
	if err != nil {
		return nil, err
	}
	c.calls, err = client.New(client.Config{
		ID: c.self, N: n, Keys: o.Keys, Log: o.Log, Send: c.links.Send, Connected: c.links.Connected, Slots: 1,
		LargeRequest: o.Cluster.Tunables.LargeRequestBytes, RequestTimeout: o.Cluster.Tunables.RequestTimeout(),
	})
	if err != nil {
		c.links.Close()
		return nil, err
	}
	c.links.Start()
	return c, nil
}

// receive runs on the link's reader goroutine.
func (c *copier) receive(from wire.Principal, frame []byte) {
	if len(frame) > 0 && wire.Kind(frame[0]) == wire.KindReply {
		c.calls.Receive(from, frame)
		return
	}
	v, err := c.verifier.Verify(from, frame)
	if err != nil {
		c.o.Log.Debug("message refused", "client", c.self, "from", from, "err", err)
		return
	}
	switch m := v.Message().(type) {
	case *wire.Checkpoint:
		c.note(m)
	case *wire.MetaData:
		if m.Root == (wire.Digest{}) {
			c.heard(m.Replica)
			return
		}
		c.deliver(m)
	case *wire.Data:
		c.deliver(m)
	}
}

// deliver hands an answer to the current fetch, if any.
func (c *copier) deliver(m wire.Message) {
	if f := c.current.Load(); f != nil {
		f.Deliver(m)
	}
}

func (c *copier) heard(id wire.ReplicaID) {
	c.mu.Lock()
	c.answered[id] = true
	c.mu.Unlock()
	c.tell()
}

func (c *copier) tell() {
	select {
	case c.news <- struct{}{}:
	default:
	}
}

// note stores a verified CHECKPOINT.
func (c *copier) note(m *wire.Checkpoint) {
	c.mu.Lock()
	defer c.mu.Unlock()
	list := c.signed[m.Replica]
	at := len(list)
	for at > 0 && list[at-1].Seq > m.Seq {
		at--
	}
	if at > 0 && list[at-1].Seq == m.Seq {
		return
	}
	list = append(list, nil)
	copy(list[at+1:], list[at:])
	list[at] = m
	c.signed[m.Replica] = list[max(0, len(list)-copyKept):]
}

// certified returns the newest checkpoint above a sequence number that f+1 replicas signed, with all its signatures.
func (c *copier) certified(above wire.Seq) (best wire.CheckpointRef, proof wire.Certificate) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, list := range c.signed {
		for _, m := range list {
			if m.Seq <= max(above, best.Seq) {
				continue
			}
			ref := wire.CheckpointRef{Seq: m.Seq, Root: m.Root}
			if cert := c.certificate(ref); len(cert) > c.o.Cluster.F() {
				best, proof = ref, cert
			}
		}
	}
	return best, proof
}

func (c *copier) certificate(ref wire.CheckpointRef) wire.Certificate {
	var cert wire.Certificate
	for _, list := range c.signed {
		for _, m := range list {
			if m.Attests(ref) {
				cert = append(cert, m)
			}
		}
	}
	return cert
}

// ask asks every replica for its newest stable checkpoint.
func (c *copier) ask() {
	frame := wire.Encode(&wire.ClientFetch{Client: c.self})
	for i := range c.o.Cluster.N() {
		c.links.Send(replica(wire.ReplicaID(i)), frame)
	}
}

// replied counts the replicas that have answered since await began.
func (c *copier) replied() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	count := 0
	for _, yes := range c.answered {
		if yes {
			count++
		}
	}
	return count
}

// upToDate copies a state that includes everything answered before the call.
func (c *copier) upToDate(ctx context.Context) (Copied, error) {
	if err := c.probe(ctx); err != nil {
		return Copied{}, err
	}
	number := c.calls.Stats().LastNumber
	// Checkpoints that already exist are probably older than the probe and not worth fetching.
	if err := c.await(ctx, func() bool { return c.replied() > c.o.Cluster.F() }); err != nil {
		return Copied{}, fmt.Errorf("waiting for f+1 replicas to report their newest checkpoint: %w; is backup = true for client %d in the cluster.toml of the replicas?", err, c.self)
	}
	ref, _ := c.certified(0)
	var lost error
	for c.vain < copyAttempts {
		var proof wire.Certificate
		var err error
		if ref, proof, err = c.drive(ctx, ref.Seq); err != nil {
			return Copied{}, errors.Join(err, lost)
		}
		if lost = c.fetch(ctx, ref); lost == nil && c.holds(number) {
			// Clients that follow the group may still answer reads without the last changes in the copy (package promise). The
			// replicas answer once these clients know of them.
			if err := c.probe(ctx); err != nil {
				return Copied{}, err
			}
			return Copied{At: ref, Proof: proof, Bytes: c.bytes}, nil
		}
		if err := cmp.Or(c.stuck, ctx.Err()); err != nil {
			return Copied{}, err
		}
	}
	return Copied{}, errors.Join(fmt.Errorf("gave up after %d checkpoints", copyAttempts), lost)
}

// newest copies the newest stable checkpoint that any replica has.
func (c *copier) newest(ctx context.Context) (Copied, error) {
	var lost error
	for c.vain < copyAttempts {
		var ref wire.CheckpointRef
		var proof wire.Certificate
		var since time.Time
		err := c.await(ctx, func() bool {
			ref, proof = c.certified(0) // after an outage the same again, because an idle group has no newer one
			if proof != nil && since.IsZero() {
				since = time.Now()
			}
			return proof != nil && (c.replied() == c.o.Cluster.N() || time.Since(since) > copyGrace)
		})
		if err != nil {
			return Copied{}, errors.Join(fmt.Errorf("waiting for a stable checkpoint: %w", err), lost)
		}
		if lost = c.fetch(ctx, ref); lost == nil {
			return Copied{At: ref, Proof: proof, Bytes: c.bytes}, nil
		}
		if err := cmp.Or(c.stuck, ctx.Err()); err != nil {
			return Copied{}, err
		}
	}
	return Copied{}, errors.Join(fmt.Errorf("gave up after %d checkpoints", copyAttempts), lost)
}

// probe orders the probe once.
func (c *copier) probe(ctx context.Context) error {
	if _, err := c.calls.Invoke(ctx, c.o.Probe, false); err != nil {
		return fmt.Errorf("waiting for a quorum of %d replicas to order an operation: %w", c.o.Cluster.Quorum(), err)
	}
	return nil
}

// drive orders the probe until there is a proven checkpoint above a sequence number.
func (c *copier) drive(ctx context.Context, above wire.Seq) (wire.CheckpointRef, wire.Certificate, error) {
	asked := time.Now()
	c.ask()
	for {
		if ref, proof := c.certified(above); proof != nil {
			return ref, proof, nil
		}
		if err := c.probe(ctx); err != nil {
			return wire.CheckpointRef{}, nil, err
		}
		if time.Since(asked) >= copyPoll {
			asked = time.Now()
			c.ask()
		}
	}
}

// await polls the replicas until a condition holds.
func (c *copier) await(ctx context.Context, holds func() bool) error {
	again := time.NewTicker(copyPoll)
	defer again.Stop()
	c.mu.Lock()
	clear(c.answered)
	c.mu.Unlock()
	c.ask()
	for !holds() {
		select {
		case <-c.news:
		case <-again.C:
			if c.replied() < c.o.Cluster.N() {
				c.ask()
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// fetch restores the service to a checkpoint. Nodes that it already has are not fetched again.
func (c *copier) fetch(ctx context.Context, at wire.CheckpointRef) error {
	sources := make([]wire.ReplicaID, c.o.Cluster.N())
	for i := range sources {
		sources[i] = wire.ReplicaID(i)
	}
	f := NewFetcher(at.Root, sources, c.cache, func(to wire.ReplicaID, digests []wire.Digest) {
		if placing, ok := c.o.Service.(placingTarget); ok {
			digests = WithPlaces(digests, placing.Place)
		}
		c.links.Send(replica(to), wire.Encode(&wire.ClientFetch{Client: c.self, Root: at.Root, Digests: digests}))
	})
	each := c.o.Each
	if each != nil {
		each = func(key, value []byte) error {
			c.stuck = c.o.Each(key, value)
			return c.stuck
		}
	}
	c.current.Store(f)
	err := f.Restore(ctx, func(fetch Fetch, kept func(bytes uint64)) error {
		return c.o.Service.Restore(at.Root, func(more []wire.Digest) ([]Node, error) {
			nodes, err := fetch(more)
			if c.o.Progress != nil {
				c.o.Progress(f.Bytes.Load()+f.Kept.Load(), f.Size.Load())
			}
			return nodes, err
		}, kept, each)
	})
	c.bytes += f.Bytes.Load()
	const step = 0.001 // so a copy ends even if users change the files faster than it runs
	if share := min(1, float64(f.Bytes.Load()+f.Kept.Load())/float64(max(f.Size.Load(), 1))); share >= c.share+step {
		c.share = share
	} else {
		c.vain++
	}
	if err != nil {
		return fmt.Errorf("fetching checkpoint %d: %w", at.Seq, err)
	}
	return nil
}

// holds reports whether the state includes the reply to this client's request number, or a later one.
func (c *copier) holds(number uint64) bool {
	found := false
	c.o.Service.Replies(func(id wire.ClientID, _ wire.Slot, n uint64, _ []byte) bool {
		found = id == c.self && n >= number
		return !found
	})
	return found
}

func replica(id wire.ReplicaID) wire.Principal {
	return wire.Principal{Role: wire.RoleReplica, ID: uint32(id)}
}
