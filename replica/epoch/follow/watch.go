package follow

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"bfsd/replica/config"
	"bfsd/replica/transport"
	"bfsd/replica/wire"
)

const (
	// linkTime is how long a new transport has for its links before the replicas are asked.
	linkTime = 250 * time.Millisecond
	// The pause between two questions to a replica doubles from askMin to askMax.
	askMin = 10 * time.Millisecond
	askMax = time.Second
	// askSeldom is the pause for those that are unlikely to help.
	askSeldom = 10 * time.Second
)

// Watch asks each replica to which a transport has no link for the chain: at once when a link
// breaks, then with backoff. No replica's answer waits for another's. Watch returns when ctx ends,
// or when the chain has left the transport's epoch. dial may be nil: by TCP.
func (k *Keeper) Watch(ctx context.Context, dial transport.Dial, links *transport.Transport) {
	var asking sync.WaitGroup
	defer asking.Wait()
	ctx, cancel := k.During(ctx, links.Epoch())
	defer cancel()
	replicas := k.Chain().Cluster().Replicas
	for i := range replicas {
		if r := &replicas[i]; uint32(r.ID) != links.Self().ID { // a replica's own client has its number
			asking.Go(func() { k.watchReplica(ctx, dial, links, r) })
		}
	}
	for _, addr := range k.addresses() {
		if !slices.ContainsFunc(replicas, func(r config.Replica) bool { return r.Peer == addr }) {
			asking.Go(func() { k.watchFormer(ctx, dial, links, addr) })
		}
	}
	<-ctx.Done()
}

func (k *Keeper) watchReplica(ctx context.Context, dial transport.Dial, links *transport.Transport, r *config.Replica) {
	p := r.ID.Principal()
	due, pause := time.After(linkTime), askMin
	heard := false // if so, it has none of the links that are still Missing
	for await(ctx, due, links.Left(p)) {
		if links.Connected(p) && (heard || k.Chain().Missing() == 0) {
			due, pause = nil, askMin
			continue
		}
		err := k.ask(ctx, dial, r.Peer)
		heard = heard || err == nil
		if errors.Is(err, transport.ErrNoChain) {
			pause = askSeldom // it counts each question as a refused connection
		}
		due, pause = time.After(pause), min(2*pause, askMax)
		await(ctx, time.After(askMin), nil) // however often a faulty replica breaks its link
	}
}

// watchFormer asks at an address of an earlier epoch while no quorum is linked. It may be the only
// known one that is still in use.
func (k *Keeper) watchFormer(ctx context.Context, dial transport.Dial, links *transport.Transport, addr string) {
	for pause := askMax; await(ctx, time.After(pause), nil); pause = askSeldom {
		now, linked := k.Chain().Cluster(), 0
		for id := range wire.ReplicaID(now.N()) {
			if p := id.Principal(); p == links.Self() || links.Connected(p) {
				linked++
			}
		}
		if linked < now.Quorum() {
			_ = k.ask(ctx, dial, addr) // it is probably switched off
		}
	}
}

// await waits for a time or a signal, and reports whether ctx goes on.
func await(ctx context.Context, due <-chan time.Time, signal <-chan struct{}) bool {
	select {
	case <-due:
	case <-signal:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}
