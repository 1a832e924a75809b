// Package follow keeps a member's chain of epochs up to date. It stores the chain (file.go), hands it
// out and asks others for it (exchange.go): once for a command (refresh.go), or for as long as a
// member has links (watch.go). Package epoch decides which links are valid; what a member does in a
// new epoch is its own matter.
//
// Start reading at Keeper.
package follow

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"

	"bfsd/replica/config"
	"bfsd/replica/epoch"
)

// Keeper has the chain of one process. The chain only grows, and a link is stored before anybody
// sees it. Its methods are safe for concurrent use, and only During leaves a goroutine.
type Keeper struct {
	file       *config.Cluster
	path       string
	bestEffort bool
	log        *slog.Logger

	extending chan struct{} // holds a token while somebody stores links
	warned    sync.Map      // the messages of this epoch
	beginning atomic.Pointer[Beginning]

	mu    sync.Mutex
	chain *epoch.Chain
	left  map[uint64]chan struct{} // by epoch; all open
}

// Option is a choice of Open.
type Option func(*Keeper)

// BestEffort makes a stored chain that cannot be read or written a warning, and leaves it as it is.
// Clients can ask again, but a replica must never return to an epoch that it has left.
func BestEffort() Option { return func(k *Keeper) { k.bestEffort = true } }

// Log sets the log; nil: slog.Default().
func Log(log *slog.Logger) Option { return func(k *Keeper) { k.log = cmp.Or(log, k.log) } }

// Open returns the keeper of a member with a cluster.toml of any epoch. path is the stored chain,
// which need not exist and which processes may share; "" keeps none. Nothing is written before
// there is a link.
func Open(file *config.Cluster, path string, options ...Option) (*Keeper, error) {
	k := &Keeper{
		file: file, path: path, log: slog.Default(), extending: make(chan struct{}, 1),
		chain: epoch.Begin(file), left: map[uint64]chan struct{}{},
	}
	for _, set := range options {
		set(k)
	}
	if path == "" {
		return k, nil
	}
	var err error
	if k.chain, err = load(path, k.chain); err != nil {
		if !k.bestEffort {
			return nil, err
		}
		k.log.Warn("the stored chain of epochs is not used in full; the replicas are asked instead", "err", err)
	}
	return k, nil
}

// Chain returns the chain so far.
func (k *Keeper) Chain() *epoch.Chain {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.chain
}

// Left returns a channel that is closed once the chain leads beyond an epoch.
func (k *Keeper) Left(number uint64) <-chan struct{} {
	k.mu.Lock()
	defer k.mu.Unlock()
	left := k.left[number]
	if left == nil {
		left = make(chan struct{})
		k.left[number] = left
		k.announce()
	}
	return left
}

// During returns a context that also ends once the chain leads beyond an epoch.
func (k *Keeper) During(ctx context.Context, number uint64) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		await(ctx, nil, k.Left(number))
		cancel()
	}()
	return ctx, cancel
}

// announce needs mu.
func (k *Keeper) announce() {
	for number, left := range k.left {
		if number < k.chain.Epoch() {
			close(left)
			delete(k.left, number)
		}
	}
}

// Adopt stores a link that this member has sealed or verified. One that it has changes nothing.
func (k *Keeper) Adopt(l *epoch.Link) error { return k.adopt([]*epoch.Link{l}) }

// adopt takes several links in one step, so that a member enters no epoch that it knows to be over.
func (k *Keeper) adopt(links []*epoch.Link) (err error) {
	k.extending <- struct{}{}
	defer func() { <-k.extending }()
	before := k.Chain()
	chain := before
	for _, l := range links {
		if chain, err = chain.Restore(l); err != nil {
			return err
		}
	}
	if chain == before {
		return nil
	}
	if k.path != "" {
		if err := store(k.path, chain); err != nil {
			k.warn("cannot store the chain of epochs", "file", k.path, "err", err)
			if !k.bestEffort {
				return fmt.Errorf("%w: %w", errNotStored, err)
			}
		}
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.chain = chain
	if chain.Epoch() > before.Epoch() {
		k.warned.Clear()
		k.announce()
	}
	return nil
}

// warn logs a message once in an epoch.
func (k *Keeper) warn(message string, args ...any) {
	if _, again := k.warned.LoadOrStore(message, nil); !again {
		k.log.Warn(message, args...)
	}
}
