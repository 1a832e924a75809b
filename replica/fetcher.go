package replica

import (
	"context"
	"errors"
	"math/bits"
	"sync/atomic"
	"time"

	"bfsd/internal/base/buffer"
	"bfsd/internal/base/ctxtime"
	"bfsd/replica/internal/eventloop"
	"bfsd/replica/pbft"
	"bfsd/replica/transfer"
	"bfsd/replica/wire"
)

// fetcher restores the service from other replicas (state transfer, TOCS §4.6). Meanwhile the loop does not touch the
// service, but the node still takes part in the protocol. At most one fetch runs at a time, on
// its own goroutine, which uses the driver only through Attest and calls.
type fetcher struct {
	*incarnation
	driver *Driver
	calls  *eventloop.Calls
	net    *sender
	disk   *storage
	worker *worker

	// Owned by the loop.
	stop  context.CancelFunc
	ended chan struct{} // closed when the current fetch's goroutine ends

	download atomic.Pointer[transfer.Fetcher] // the current one
}

// cancel ends the current fetch, if any, and waits for it.
func (f *fetcher) cancel() {
	if f.stop == nil {
		return
	}
	f.stop()
	<-f.ended
	f.stop = nil
}

// start begins a fetch and cancels the current one.
func (f *fetcher) start(e pbft.FetchState) {
	f.cancel()
	ctx, stop := context.WithCancel(context.Background())
	f.stop, f.ended = stop, make(chan struct{})
	ended := f.ended
	d := transfer.NewFetcher(e.Root, e.Sources, f.worker.cache, func(to wire.ReplicaID, digests []wire.Digest) {
		digests = transfer.WithPlaces(digests, f.disk.place)
		f.net.send(to.Principal(), wire.Encode(&wire.Fetch{Replica: f.self, Root: e.Root, Digests: digests}))
	})
	d.Linked = func(id wire.ReplicaID) bool { return f.net.links.Connected(id.Principal()) }
	f.download.Store(d)
	go func() {
		defer close(ended)
		defer f.disk.stopAtLostPage()
		ev := f.restore(ctx, e, d)
		if ev == nil {
			return // replaced, or the node is stopping
		}
		f.calls.PostUntil(ctx, func() {
			if f.ended == ended { // else another fetch has replaced this one
				f.driver.Fetched(e, ev)
			}
		})
	}()
}

// restore fetches the state and returns the event that answers e; nil if ctx ended.
func (f *fetcher) restore(ctx context.Context, e pbft.FetchState, d *transfer.Fetcher) pbft.Event {
	defer f.download.CompareAndSwap(d, nil) // late answers are for nobody, and would stay in memory
	began := time.Now()
	f.awaitLinks(ctx)
	e.Proof = f.driver.Attest(e)
	err := f.worker.transfer(ctx, e, d)
	if ctx.Err() != nil || errors.Is(err, ErrReopen) {
		return nil
	}
	if errors.Is(err, ErrLevel) {
		f.outdated(err)
		return nil
	}
	if err != nil {
		f.log.Info("state not fetched", "replica", f.self, "seq", e.Seq, "err", err)
		return pbft.StateUnavailable{Seq: e.Seq, Root: e.Root}
	}
	f.log.Info("state fetched", "replica", f.self, "seq", e.Seq, "nodes", d.Nodes.Load(), "bytes", d.Bytes.Load(), "kept", d.Kept.Load(), "took", time.Since(began))
	return pbft.StateFetched{Seq: e.Seq, Root: e.Root, Replies: ClientTable(f.service)}
}

// awaitLinks waits a moment for links to all but f replicas. A transfer may begin with an epoch, before
// any link, and users would then wait for a question to a dead replica.
func (f *fetcher) awaitLinks(ctx context.Context) {
	for began := time.Now(); bits.OnesCount64(f.net.lostPeers()) > len(f.net.peers)/3 && time.Since(began) < transfer.Retry; {
		if !ctxtime.Sleep(ctx, time.Millisecond) {
			return
		}
	}
}

// deliver hands an answer to the current download, if any. It runs on the link's reader goroutine.
func (f *fetcher) deliver(m wire.Message, in *buffer.Buffer) {
	if d := f.download.Load(); d != nil {
		d.Lend(m, in)
	}
}

// ClientTable reads the client table from the service's state.
func ClientTable(s Service) []pbft.ClientReply {
	var table []pbft.ClientReply
	s.Replies(func(c wire.ClientID, slot wire.Slot, number uint64, result []byte) bool {
		table = append(table, pbft.ClientReply{Client: c, Slot: slot, Number: number, Result: result})
		return true
	})
	return table
}
