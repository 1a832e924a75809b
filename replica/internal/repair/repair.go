// Package repair fetches single tree nodes that a replica's disk has lost from the other replicas.
// It knows neither the store nor the service. Start reading at Fetcher.Fetch.
package repair

import (
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"bfsd/internal/base/tree"
	"bfsd/replica/peers"
	"bfsd/replica/wire"
)

const (
	// answerTimeout is how long a replica has to send a page, before another one is asked.
	answerTimeout = 500 * time.Millisecond
	// outageTimeout is how long pages may be missing everywhere. A storage network may be away for a
	// moment, for all replicas at once. The replica cannot execute anything meanwhile.
	outageTimeout = time.Minute
)

// Config configures a Fetcher. Its functions run on the goroutines that call Fetch.
type Config struct {
	Self  wire.ReplicaID
	Peers []wire.Principal // the other replicas
	Done  <-chan struct{}  // closed when the replica has stopped
	Now   func() int64     // a monotonic clock in nanoseconds
	Send  func(to wire.Principal, frame []byte)
	// Root returns the root of the newest stable checkpoint; zero if there is none.
	Root func() wire.Digest
	// Waiting learns whether any node is being fetched. It runs under the Fetcher's lock.
	Waiting func(bool)
	// Began and Ended run before and after each fetch, once however many callers share it.
	Began, Ended func(key []byte, why error)
}

// Fetcher fetches lost nodes, and returns only those that match their digests. Fetch, Deliver and
// DeliverRequests are safe on any goroutine. turn is taken before mu.
type Fetcher struct {
	cfg  Config
	stop <-chan struct{} // see StopAt

	// turn lets one caller ask at a time, because answers do not name their question. It guards from.
	// It is a channel so that simulated time passes while a caller waits for it.
	turn chan struct{}
	from *peers.Table // by index in cfg.Peers

	mu      sync.Mutex // guards the fields below
	waiting map[wire.Digest]*request
	missing map[wire.Digest]absence  // of the pages that could not be had lately
	asked   map[question]time.Time   // when each unanswered question was sent
	fetched []map[wire.Digest][]byte // the leaves of the last requests that came, oldest first
}

// New makes a Fetcher. All fields of c must be set.
func New(c Config) *Fetcher {
	return &Fetcher{
		cfg: c, turn: make(chan struct{}, 1), from: peers.New(len(c.Peers)),
		waiting: map[wire.Digest]*request{}, missing: map[wire.Digest]absence{}, asked: map[question]time.Time{},
	}
}

// StopAt makes fetches give up once stop is closed: the event loop may wait in Fetch, and then
// cannot close Config.Done. It must be called before the first Fetch.
func (f *Fetcher) StopAt(stop <-chan struct{}) { f.stop = stop }

// absence is the first and the last try to get a page that failed.
type absence struct{ since, last time.Time }

// patient notes that a page could not be had, and reports whether that has lasted less than
// outageTimeout. Nobody says when the disk gives a page again, so an outage is over once nobody has
// missed the page for that long. The caller holds mu.
func (f *Fetcher) patient(digest wire.Digest, now time.Time) bool {
	maps.DeleteFunc(f.missing, func(_ wire.Digest, o absence) bool { return now.Sub(o.last) > outageTimeout })
	o, known := f.missing[digest]
	if !known {
		o.since = now
	}
	f.missing[digest] = absence{o.since, now}
	return now.Sub(o.since) <= outageTimeout
}

// request is a tree node that is being fetched.
type request struct {
	why   error             // the disk's
	heard chan wire.Message // DATA and META-DATA
	leaf  chan []byte       // the node from a fetched request; it holds one, and senders hold mu
	ended chan struct{}
	node  []byte // this and again are valid once ended is closed
	again bool
}

// Fetch waits for the node with a digest on the way to key; why is the disk's error. If no replica
// sent it, node is nil, and again says whether another try is worthwhile.
func (f *Fetcher) Fetch(key []byte, digest wire.Digest, why error) (node []byte, again bool) {
	f.mu.Lock()
	w := f.waiting[digest]
	if w != nil {
		f.mu.Unlock()
		<-w.ended
		return w.node, w.again
	}
	w = &request{why: why, heard: make(chan wire.Message, len(f.cfg.Peers)), leaf: make(chan []byte, 1), ended: make(chan struct{})}
	f.waiting[digest] = w
	f.offerFetched(digest, w)
	f.cfg.Waiting(true) // the loop may need the page, and an answer must not wait behind messages for the loop
	f.mu.Unlock()
	f.cfg.Began(key, why)
	f.turn <- struct{}{}
	w.node, w.again = f.askAll(key, digest, w)
	<-f.turn
	f.mu.Lock()
	if w.node != nil {
		delete(f.missing, digest)
	} else if !f.patient(digest, time.Now()) {
		w.again = false
	}
	delete(f.waiting, digest)
	f.cfg.Waiting(len(f.waiting) > 0)
	f.mu.Unlock()
	close(w.ended)
	f.cfg.Ended(key, why)
	return w.node, w.again
}

// askAll asks one replica after the other for a node, those last that have failed lately. If one of
// them did not answer, it is worth another try. The caller holds turn.
func (f *Fetcher) askAll(key []byte, digest wire.Digest, w *request) (node []byte, again bool) {
	if len(w.leaf) > 0 {
		return <-w.leaf, false
	}
	clock := f.cfg.Now
	for asked := make([]bool, len(f.cfg.Peers)); slices.Contains(asked, false); {
		began := clock()
		i, _ := f.from.Choose(began, 0, func(i int) bool { return !asked[i] })
		asked[i] = true
		node, err := f.ask(f.cfg.Peers[i], key, digest, w)
		switch {
		case node != nil:
			f.from.Took(i, clock()-began, int64(answerTimeout/10), clock())
			return node, false
		case errors.Is(err, errStopped):
			return nil, false
		}
		f.from.Strike(i, clock())
		again = again || err != nil
	}
	return nil, again
}

var errLate, errStopped = errors.New("no answer in time"), errors.New("the replica stops")

// ask asks one replica for a node. Both results are nil if it says that it has none. A page of the log
// is never given up so: it comes with its request, or with the next checkpoint. The caller holds turn.
func (f *Fetcher) ask(to wire.Principal, key []byte, digest wire.Digest, w *request) ([]byte, error) {
	root := f.cfg.Root() // without one, the answer names a state that the other one has
	send := func() {     // the root tells the answer from one to a state transfer (transfer.Download)
		f.cfg.Send(to, wire.Encode(&wire.Fetch{Replica: f.cfg.Self, Root: root, Digests: []wire.Digest{root, wire.Place(key), digest}}))
	}
	send()
	if writer := writerOf(w.why); writer != (wire.Digest{}) {
		f.askLog(to, writer)
	}
	for late := time.After(answerTimeout); ; {
		select {
		case node := <-w.leaf:
			return node, nil
		case answer := <-w.heard:
			switch a := answer.(type) {
			case *wire.Data:
				ours := a.Replica == wire.ReplicaID(to.ID) && a.Root == root
				for i, node := range a.Nodes {
					d := wire.ResultDigest(node)
					if d == digest {
						return node, nil
					}
					ours = ours && i == 0 && d == root // else it is for another page, or for a state transfer
				}
				if ours && !errors.Is(w.why, tree.ErrNotInLog) {
					return nil, nil
				}
			case *wire.MetaData:
				if a.Replica == wire.ReplicaID(to.ID) && a.Root == root && a.Stable.Root != root { // its state is newer, and may still have the node
					root = a.Stable.Root
					send()
				}
			}
		case <-late:
			return nil, errLate
		case <-f.stop:
			return nil, errStopped
		case <-f.cfg.Done:
			return nil, errStopped
		}
	}
}

// Deliver passes an answer to those who wait for one. It runs on the link's reader goroutine.
func (f *Fetcher) Deliver(answer wire.Message) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, w := range f.waiting {
		select {
		case w.heard <- answer:
		default: // it is asked for again
		}
	}
}
