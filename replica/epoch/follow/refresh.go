package follow

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"bfsd/internal/base/resolve"
	"bfsd/replica/config"
	"bfsd/replica/epoch"
	"bfsd/replica/transport"
)

// linger is how long Refresh waits for the others once a quorum has answered.
const linger = 50 * time.Millisecond

// Refresh asks the replicas of all known epochs for the chain, and those at more addresses, all at
// once. It goes on with the replicas that it learns of. It returns when all have answered or failed,
// or soon after a quorum of the newest epoch has answered. dial may be nil: by TCP.
//
// It fails if nobody answers, if the chain cannot be stored, or if more than f replicas have a link
// that this member refuses (epoch.ErrUntrusted). The chain may have grown even then. Success does
// not prove that there is no later epoch: only a quorum's reply to a call does.
func (k *Keeper) Refresh(ctx context.Context, dial transport.Dial, more ...string) error {
	for {
		got := k.askAll(ctx, dial, more)
		link := got.attested(k.Chain())
		if link == nil {
			return got.verdict(k.Chain().Cluster())
		}
		if err := k.Adopt(link); err != nil {
			return err
		}
	}
}

// RefreshWithin is Refresh with a timeout, which starts when the replicas' names have been looked up.
func (k *Keeper) RefreshWithin(ctx context.Context, dial transport.Dial, timeout time.Duration) error {
	if dial == nil {
		resolve.Await(ctx, k.addresses()...)
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return k.Refresh(ctx, dial)
}

func (k *Keeper) askAll(ctx context.Context, dial transport.Dial, more []string) outcomes {
	var asking sync.WaitGroup
	defer asking.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type answer struct {
		addr string
		err  error
	}
	answers, asked, got := make(chan answer), map[string]bool{}, outcomes{}
	for {
		for _, addr := range append(k.addresses(), more...) {
			if !asked[addr] {
				asked[addr] = true
				asking.Go(func() {
					select {
					case answers <- answer{addr, k.ask(ctx, dial, addr)}:
					case <-ctx.Done():
					}
				})
			}
		}
		now := k.Chain().Cluster()
		if len(got) == len(asked) || got.attested(k.Chain()) != nil {
			return got
		}
		var enough <-chan time.Time
		if got.count(now, answered) >= now.Quorum() {
			enough = time.After(linger)
		}
		select {
		case a := <-answers:
			got[a.addr] = a.err
		case <-enough:
			return got
		case <-ctx.Done():
			got[""] = ctx.Err() // stands for all that are late
			return got
		}
	}
}

// addresses returns those of the replicas of all known epochs.
func (k *Keeper) addresses() (all []string) {
	for i := range k.file.Replicas {
		all = append(all, k.file.Replicas[i].Peer)
	}
	for _, l := range k.Chain().Links() {
		if l.Change.Epoch > k.file.Epoch.Number { // the file counts for its epoch, and replaces earlier ones
			for i := range l.Change.Replicas {
				all = append(all, l.Change.Replicas[i].Peer)
			}
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// outcomes has the results of questions, by address.
type outcomes map[string]error

func answered(err error) bool  { return err == nil || errors.Is(err, transport.ErrNoChain) }
func untrusted(err error) bool { return errors.Is(err, epoch.ErrUntrusted) }

func (o outcomes) count(in *config.Cluster, is func(error) bool) (count int) {
	for i := range in.Replicas {
		if err, ok := o[in.Replicas[i].Peer]; ok && is(err) {
			count++
		}
	}
	return count
}

// attested returns the next link if a quorum has sealed it, and a quorum of the replicas' addresses
// hands it out. Then its operator may be unknown: a file that revokes an operator must still lead
// through that operator's changes. So many replicas can appoint operators anyway.
func (o outcomes) attested(chain *epoch.Chain) *epoch.Link {
	now, copies := chain.Cluster(), map[config.Epoch]int{}
	for i := range now.Replicas {
		refused, ok := errors.AsType[*untrustedError](o[now.Replicas[i].Peer])
		if !ok || !chain.Sealed(refused.link) {
			continue
		}
		next := refused.link.Begins()
		if copies[next]++; copies[next] == now.Quorum() {
			return refused.link
		}
	}
	return nil
}

func (o outcomes) verdict(now *config.Cluster) error {
	var all []error
	for _, addr := range slices.Sorted(maps.Keys(o)) {
		if errors.Is(o[addr], errNotStored) {
			return o[addr]
		}
		all = append(all, o[addr])
	}
	if slices.ContainsFunc(all, answered) && o.count(now, untrusted) <= now.F() {
		return nil
	}
	if i := slices.IndexFunc(all, untrusted); i >= 0 {
		return fmt.Errorf("%w; %s", all[i], untrustedAdvice)
	}
	return fmt.Errorf("no replica says which epoch the cluster is in: %w", errors.Join(all...))
}
