package sim

import (
	"context"
	"iter"
	"time"

	"bfsd/replica"
	"bfsd/replica/pbft"
	"bfsd/replica/transfer"
	"bfsd/replica/wire"
)

// restoring is a state transfer in progress: the service's Restore with a transfer.Fetcher, as in replica.Node. It runs as
// a coroutine, so that the rest of the world continues while it waits for answers.
type restoring struct {
	*transfer.Fetcher

	e      pbft.FetchState
	next   func() (struct{}, bool) // continues Restore until it waits
	stop   func()
	cancel context.CancelFunc
	over   bool // Restore must not wait any more
	ended  bool
	err    error
	waits  int // counts the waits, to ignore old timeouts
}

// fetchRetry is transfer.Retry, scaled down.
const fetchRetry = 25 * time.Millisecond

// Fetch implements replica.Machine: it starts a state transfer, in place of the current one.
func (n *node) Fetch(e pbft.FetchState) {
	n.keepRuns()
	n.stopTransfer()
	t, service := &restoring{e: e}, n.service
	t.Fetcher = transfer.NewFetcher(e.Root, e.Sources, n.disk.cache, func(to wire.ReplicaID, digests []wire.Digest) {
		n.Send(to.Principal(), &wire.Fetch{Replica: n.id, Root: e.Root, Digests: transfer.WithPlaces(digests, service.Place)})
	})
	ctx, cancel := context.WithCancel(context.Background())
	t.cancel = cancel
	t.next, t.stop = iter.Pull(func(yield func(struct{}) bool) {
		t.Simulate(fetchRetry, n.clock, func(atMost time.Duration) {
			t.waits++
			waits := t.waits
			n.alive(int64(atMost), func() {
				if n.transfer == t && t.waits == waits && !t.ended {
					n.resumeTransfer()
				}
			})
			if !t.over {
				yield(struct{}{})
			}
		})
		t.err = t.Restore(ctx, func(fetch transfer.Fetch, kept func(uint64)) error {
			return service.Restore(e.Root, fetch, kept)
		})
	})
	n.transfer = t
	n.alive(0, func() { // the effects of this step come first
		if n.transfer == t {
			n.resumeTransfer()
		}
	})
}

func (n *node) stopTransfer() {
	if t := n.transfer; t != nil {
		t.cancel()
		t.over = true
		t.stop()
		n.transfer = nil
	}
}

// clock is the world's time for package transfer.
func (n *node) clock() time.Time { return time.Unix(0, n.w.now) }

// resumeTransfer runs Restore until it waits for nodes, or until it ends.
func (n *node) resumeTransfer() {
	t, e := n.transfer, n.transfer.e
	if _, waits := t.next(); waits {
		n.flush()
		return
	}
	t.ended = true
	t.cancel()
	if t.err != nil {
		n.w.tracef("r%d cannot fetch state %d: %v", n.id, e.Seq, t.err)
		n.transfer = nil
		n.driver.Fetched(e, pbft.StateUnavailable{Seq: e.Seq, Root: e.Root})
		n.flush()
		return
	}
	c := checkpoint{At: wire.CheckpointRef{Seq: e.Seq, Root: e.Root}, Proof: n.driver.Attest(e), State: n.service.Snapshot()}
	n.write(c, func() {
		if n.transfer != t {
			return
		}
		n.transfer = nil
		root := n.service.Snapshot().Root()
		n.oncePersistent(func() { n.w.check.fetched(n, e, root) })
		n.driver.Fetched(e, pbft.StateFetched{Seq: e.Seq, Root: e.Root, Replies: replica.ClientTable(n.service)})
		n.flush()
	})
}

// deliver handles an answer to a FETCH.
func (n *node) deliver(m wire.Message) {
	if t := n.transfer; t != nil && !t.ended {
		t.Deliver(m)
		n.resumeTransfer()
	}
}

// serve answers a peer's FETCH.
func (n *node) serve(m *wire.Fetch) {
	to := m.Replica.Principal()
	n.Send(to, n.driver.States().Answer(n.id, to, m.Root, m.Digests, n.clock()))
}
