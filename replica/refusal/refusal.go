// Package refusal tells a command that the replicas refuse its key, which otherwise looks like an
// outage. Gateways do not use it: they keep trying. Start at Watch.
//
// A refusal is a TLS alert that follows the replica's proof of its identity and epoch, so nobody
// else can forge it. A key counts as refused once 2f+1 replicas of one epoch refuse it. A key that
// the cluster has accepted is known to f+1 correct replicas, so f liars and f replicas that lag are
// too few. Replicas replay their logs before they answer, but after a restart they may have to
// agree on the last operations again. So the refusals must also have lasted for a while.
package refusal

import (
	"context"
	"errors"
	"fmt"
	"time"

	"bfsd/replica/config"
	"bfsd/replica/transport"
)

// ErrKeyRefused means that a quorum of replicas refuses a key.
var ErrKeyRefused = errors.New("the replicas refuse the key")

// RecentError is a refusal that may yet pass. It explains the timeout of a command that ends anyway;
// one that waits through outages must go on.
type RecentError struct{ Refusal error }

// Error implements error.
func (e RecentError) Error() string { return e.Refusal.Error() }

// Unwrap implements the interface of errors.Is and errors.As.
func (e RecentError) Unwrap() error { return e.Refusal }

const (
	// Refusals must last for graceMin, and for graceViews times the timeout of a view change.
	graceMin   = 3 * time.Second
	graceViews = 4

	poll = 100 * time.Millisecond
)

// Links is a client's connections in its current epoch. A *client.Client is one.
type Links interface {
	Cluster() *config.Cluster
	Transport() *transport.Transport
}

// Watch returns a context that also ends once the replicas have refused the key of links for long
// enough. Its cause is then ErrKeyRefused. The caller must call stop.
func Watch(ctx context.Context, links Links) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	go func() {
		if Await(ctx, links) {
			cancel(ErrKeyRefused)
		}
	}()
	return ctx, func() { cancel(nil) }
}

// Await waits until the replicas have refused the key for long enough. It returns false if ctx
// ends first.
func Await(ctx context.Context, links Links) bool {
	grace := max(graceMin, graceViews*links.Cluster().Tunables.ViewChangeTimeout())
	for again := time.Tick(poll); !refusedFor(links, grace); {
		select {
		case <-ctx.Done():
			return false
		case <-again:
		}
	}
	return true
}

// Now reports whether a quorum refuses the key at present, however briefly. That explains a
// timeout, but is no reason to give up earlier.
func Now(links Links) bool { return refusedFor(links, time.Nanosecond) }

func refusedFor(links Links, least time.Duration) bool {
	cluster, t := links.Cluster(), links.Transport()
	if t.Epoch() != cluster.Epoch.Number { // the client has just moved on
		return false
	}
	refusing := 0
	for _, p := range t.Stats().Peers {
		if p.KeyRefused >= least {
			refusing++
		}
	}
	return refusing >= cluster.Quorum()
}

// Explain returns an ErrKeyRefused that names a key file, and the command that adds such a key.
func Explain(path, add string) error {
	return fmt.Errorf("%w %s: it was revoked or replaced, or never added; name a current key with --key FILE, "+
		"or ask an operator to check bfsd key show, and to make one with bfsd %s NAME", ErrKeyRefused, path, add)
}
