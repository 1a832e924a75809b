package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"bfsd/replica/auth"
	"bfsd/replica/client"
	"bfsd/replica/config"
	"bfsd/replica/epoch"
	"bfsd/replica/observe"
	"bfsd/replica/pbft"
	"bfsd/replica/transfer"
	"bfsd/replica/transport"
	"bfsd/replica/wire"
)

// JoinOptions configure a newcomer. Keys has its join key, and Cluster an epoch that does not name
// it yet. Epochs and Listener must be set. Rekey is called at each later epoch; after ErrRetired the
// newcomer goes on waiting.
type JoinOptions struct {
	Options
	ID wire.ReplicaID // that it will have

	// Offer runs on its own goroutine, once in each epoch, when the newcomer has a whole state. c
	// calls the replicas with the join key. Offer must return when ctx ends.
	Offer func(ctx context.Context, c *client.Client)
	// Progress gets the newcomer's status several times a second. It may be nil.
	Progress func(observe.Status)
	// Overruled returns the Status.Overruled for a fetched state, which it must not keep. It may be nil.
	Overruled func(Snapshot) []string
}

const (
	// joinPoll is how often a newcomer that has the newest checkpoint asks for the next.
	joinPoll = 50 * time.Millisecond
	// joinReport is how often it reports its progress.
	joinReport = 100 * time.Millisecond
	// joinSilence is how long the replicas may be silent before it no longer counts as admitted.
	joinSilence = 5 * time.Second

	// A state is recent if its difference came within recentWithin, because users may wait about as
	// long for the last one. It also is if that had at most recentBytes: distance took the time then.
	recentWithin = 300 * time.Millisecond
	recentBytes  = 1 << 20
)

// JoinKeyring returns the keyring of a join key, which no cluster file lists.
func JoinKeyring(cluster *config.Cluster, id auth.Identity) (*auth.Keyring, error) {
	with := *cluster
	with.Clients = []config.Client{epoch.Joiner(id.Key.Public())}
	return with.Keyring(id)
}

// Join runs a newcomer until the chain names it, and returns its node, which the caller should Run
// at once. Meanwhile it hands out the chain, and fetches each stable checkpoint into its store. It
// builds on what that has: an interrupted transfer, or the state of a retired replica. After an
// error the listener is closed.
func Join(ctx context.Context, o JoinOptions) (*Node, error) {
	if o.Epochs == nil || o.Keys.Self().Role != wire.RoleClient {
		o.Listener.Close()
		return nil, errors.New("joining a group: that needs its chain, and a join key")
	}
	n, rec, err := load(o.Options, o.ID)
	if err != nil {
		o.Listener.Close()
		return nil, err
	}
	j := &newcomer{Node: n, offer: o.Offer, report: o.Progress, judge: o.Overruled, oldest: rec.Stable.Seq}
	if err = j.run(ctx); err == nil {
		err = n.register(o.Metrics)
	}
	if err != nil {
		n.Close()
		return nil, fmt.Errorf("joining as replica %d: %w", o.ID, err)
	}
	return n, nil
}

// newcomer is a node before its first epoch. Join's goroutine owns the service and the fields
// above mu.
type newcomer struct {
	*Node
	offer  func(context.Context, *client.Client)
	report func(observe.Status)
	judge  func(Snapshot) []string
	oldest wire.Seq // the store's checkpoint must not go back

	mu       sync.Mutex
	heard    time.Time // when a quorum last answered
	behind   bool      // the last transfer brought no recent state
	stable   wire.Seq  // to which behind refers
	whole    bool      // it has had the newest checkpoint
	fetching bool

	overruled []string // by the state at stable
}

// run follows the group until the node has entered an epoch.
func (j *newcomer) run(ctx context.Context) (err error) {
	err = ErrReopen //nolint:wastedassign // the result if a lost page ends the call
	defer j.disk.stopAtLostPage()
	j.loading.Begin(observe.RejoinNone, 0)
	ctx, cancel := j.origin.Until(ctx)
	defer cancel()
	for cluster := j.cluster; ; {
		if err := j.follow(ctx, cluster); err != nil {
			return cmp.Or(j.explainConflict(j.origin), err)
		}
		cluster = j.options.Epochs.Chain().Cluster()
		switch ring, err := j.options.Rekey(cluster); {
		case err == nil:
			return j.beginEpoch(ctx, j.cluster, cluster, ring)
		case !errors.Is(err, ErrRetired):
			return err
		}
	}
}

// follow fetches the checkpoints of one epoch, and returns nil when that has ended.
func (j *newcomer) follow(ctx context.Context, cluster *config.Cluster) error {
	o := &j.options
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	remote, lasts, err := transfer.Connect(ctx, transfer.RemoteOptions{
		Cluster: cluster, Epochs: o.Epochs, Identity: o.Keys.Identity(), Dial: o.Dial, Log: j.log,
		Filter: func(links *transport.Transport) func(wire.Principal, []byte) bool {
			return j.origin.NewGate(links, cluster.N()).Admit
		},
	})
	if err != nil {
		return err
	}
	var beside sync.WaitGroup
	defer beside.Wait()
	defer remote.Close()
	beside.Go(func() { o.Epochs.Serve(lasts, j.port.Listener()) })
	beside.Go(func() { j.watch(lasts, fail) })
	offer := sync.OnceFunc(func() {
		j.log.Info("the newcomer has the state, and follows its changes", "replica", j.self)
		beside.Go(func() { j.offer(lasts, remote.Client()) })
	})
	for lasts.Err() == nil {
		next := time.After(joinPoll)
		switch err := j.catchUp(lasts, remote); {
		case errors.Is(err, ErrLevel):
			return fmt.Errorf("%w; install the release that the others run", err)
		case err != nil:
			j.log.Debug("state not fetched", "replica", j.self, "err", err)
		default:
			offer()
		}
		select {
		case <-next:
		case <-lasts.Done():
		}
	}
	return context.Cause(ctx)
}

// catchUp stores the newest stable checkpoint.
func (j *newcomer) catchUp(ctx context.Context, remote *transfer.Remote) error {
	at, proof, sources, err := remote.Newest(ctx)
	if err != nil {
		return err
	}
	j.fetches(false)
	if has, _ := j.worker.states.Newest(); at.Seq <= has.At.Seq {
		j.has(has.At.Seq, j.behind)
		return nil
	}
	if at.Seq < j.oldest {
		return fmt.Errorf("the replicas have checkpoint %d, and the store has parts of %d", at.Seq, j.oldest)
	}
	began := time.Now()
	d := remote.Fetcher(at.Root, sources, j.worker.cache, j.disk.place)
	j.fetches(true)
	defer j.fetches(false)
	err = j.worker.transfer(ctx, pbft.FetchState{Seq: at.Seq, Root: at.Root, Proof: proof}, d)
	if err == nil {
		j.has(at.Seq, time.Since(began) > recentWithin && d.Bytes.Load() > recentBytes)
	}
	return err
}

// has records a stored checkpoint. Only Join's goroutine calls it.
func (j *newcomer) has(stable wire.Seq, behind bool) {
	var overruled []string
	if newest, ok := j.worker.states.Newest(); ok && j.judge != nil {
		overruled = j.judge(newest.State)
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	j.whole, j.stable, j.behind, j.overruled = true, stable, behind, overruled
}

// fetches records that the replicas have answered, and whether a transfer runs.
func (j *newcomer) fetches(running bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.heard, j.fetching = time.Now(), running
}

// watch reports the progress until ctx ends, or the node must start anew.
func (j *newcomer) watch(ctx context.Context, fail func(error)) {
	for {
		if j.report != nil {
			j.report(j.status())
		}
		select {
		case <-time.After(joinReport):
		case <-j.reopen:
			fail(ErrReopen)
			return
		case <-ctx.Done():
			return
		}
	}
}

func (j *newcomer) status() observe.Status {
	stable, _ := j.worker.states.Newest()
	j.observer.Followed(stable.At.Seq)
	s := j.baseStatus(j.options.Epochs.Chain().Epoch())
	s.Rejoin, s.Disk = j.observer.Rejoin(), j.disk.diskUse()
	j.mu.Lock()
	defer j.mu.Unlock()
	s.Stable, s.Fetching, s.Overruled = uint64(j.stable), j.fetching, j.overruled
	admitted := s.Fetching || time.Since(j.heard) < joinSilence
	s.Epoch.Joining = &observe.Joining{Admitted: admitted, Recent: admitted && j.whole && !j.behind, Bytes: s.Rejoin.TransferredBytes + s.Rejoin.FetchedBytes}
	return s
}
