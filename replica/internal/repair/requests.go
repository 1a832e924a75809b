package repair

import (
	"errors"
	"maps"
	"slices"
	"time"

	"bfsd/internal/base/tree"
	"bfsd/replica/wire"
)

// A page that was written after the last checkpoint is in no state that peers serve. But their logs
// have the request that wrote it, and FETCH-REQUEST brings that.

const (
	// requestsKept is how many fetched requests stay in memory: damage rarely ends with one page.
	requestsKept = 4
	// requestTimeout is how long a replica is not asked for the same request again. A request has
	// hundreds of pages, and its copies would fill a slow link.
	requestTimeout = 5 * time.Second
)

// requestRun is a run that knows its request.
type requestRun struct {
	wire.Run
	request wire.Digest
}

var _ wire.MarkedRun = (*requestRun)(nil)

// Unwrap implements wire.MarkedRun.
func (r *requestRun) Unwrap() wire.Run { return r.Run }

// RunOf marks a run as that of a request, so that Fetch can ask for its pages. nil stays nil.
func RunOf(r *wire.Request, run wire.Run) wire.Run {
	if run == nil {
		return nil
	}
	return &requestRun{run, r.Digest()}
}

// writerOf returns the digest of the request whose page the log has lost; zero for other errors.
func writerOf(why error) wire.Digest {
	if lost, ok := errors.AsType[*tree.RunError](why); ok {
		if run, ok := lost.Run.(*requestRun); ok {
			return run.request
		}
	}
	return wire.Digest{}
}

// question is a FETCH-REQUEST for one request.
type question struct {
	to      wire.Principal
	request wire.Digest
}

// askLog asks a replica for a request, unless its answer may still be on the way.
func (f *Fetcher) askLog(to wire.Principal, request wire.Digest) {
	q := question{to, request}
	f.mu.Lock()
	maps.DeleteFunc(f.asked, func(_ question, at time.Time) bool { return time.Since(at) >= requestTimeout })
	_, open := f.asked[q]
	if !open {
		f.asked[q] = time.Now()
	}
	f.mu.Unlock()
	if !open {
		f.cfg.Send(to, wire.Encode(&wire.FetchRequest{Replica: f.cfg.Self, Digests: []wire.Digest{request}}))
	}
}

// DeliverRequests takes the pages of the requests that were asked for. It runs on the link's reader
// goroutine before the core gets the message, and keeps none of its memory.
func (f *Fetcher) DeliverRequests(m *wire.RequestBody) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(m.Requests()) == 0 { // the sender's disk may be away only for a moment
		maps.DeleteFunc(f.asked, func(q question, _ time.Time) bool { return wire.ReplicaID(q.to.ID) == m.Replica })
	}
	for _, r := range m.Requests() {
		open := len(f.asked)
		maps.DeleteFunc(f.asked, func(q question, _ time.Time) bool { return q.request == r.Digest() })
		if len(f.asked) == open {
			continue
		}
		if len(f.fetched) == requestsKept {
			f.fetched = slices.Delete(f.fetched, 0, 1)
		}
		f.fetched = append(f.fetched, leavesOf(r))
		for digest, w := range f.waiting {
			f.offerFetched(digest, w)
		}
	}
}

// offerFetched passes a leaf to its waiter if a fetched request has it. The caller holds mu.
func (f *Fetcher) offerFetched(digest wire.Digest, w *request) {
	for _, leaves := range f.fetched {
		if leaf := leaves[digest]; leaf != nil && len(w.leaf) == 0 {
			w.leaf <- leaf
		}
	}
}

// leavesOf returns the tree nodes of a request's pages, by the digests that decoding has computed.
func leavesOf(r *wire.Request) map[wire.Digest][]byte {
	p := r.Pages()
	pages := r.Op[len(r.Op)-len(p.Digests)*wire.PageSize:]
	leaves := make(map[wire.Digest][]byte, len(p.Digests))
	for i, digest := range p.Digests {
		leaves[digest] = slices.Concat(p.Labels[i*wire.LabelSize:][:wire.LabelSize], pages[i*wire.PageSize:][:wire.PageSize])
	}
	return leaves
}
