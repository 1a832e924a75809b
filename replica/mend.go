package replica

import (
	"encoding/hex"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"bfsd/replica/peers"
	"bfsd/replica/store"
	"bfsd/replica/wire"
)

// A page that the disk has lost comes from another replica: whatever needs it waits for that. The worker then writes the pages around it
// again, so that the damage is gone before the database meets it.

const (
	// mendTry is how long a replica has to send a page, before another one is asked.
	mendTry = 500 * time.Millisecond
	// mendPatience is how long pages may be missing everywhere. A storage network may be away for a moment, for all replicas at once. The
	// replica cannot execute anything meanwhile.
	mendPatience = time.Minute
)

// mends are the pages that are being fetched. They implement PageStore with the store.
type mends struct {
	node *Node
	stop <-chan struct{} // closed when the replica stops
	turn lock            // one fetches at a time: answers do not say which question they are for
	from *peers.Table    // by index in node.peers

	mu      sync.Mutex
	waiting map[wire.Digest]*mend
	missing map[wire.Digest]absence // of the pages that could not be had lately
	queued  bool                    // the worker will write damaged pages again, because of
	key     []byte                  // this one, if it is known
	why     error
}

// absence is the first and the last try to get a page that failed.
type absence struct{ since, last time.Time }

// patient notes that a page could not be had, and reports whether that has lasted less than mendPatience. Nobody says when the disk gives a
// page again, so an outage is over once nobody has missed the page for that long. The caller holds mu.
func (m *mends) patient(digest wire.Digest, now time.Time) bool {
	maps.DeleteFunc(m.missing, func(_ wire.Digest, o absence) bool { return now.Sub(o.last) > mendPatience })
	o, known := m.missing[digest]
	if !known {
		o.since = now
	}
	m.missing[digest] = absence{o.since, now}
	return now.Sub(o.since) <= mendPatience
}

// mend is a tree node that is being fetched.
type mend struct {
	heard chan wire.Message // DATA and META-DATA
	ended chan struct{}
	node  []byte // this and again are valid once ended is closed
	again bool
}

// Pairs implements PageStore.
func (m *mends) Pairs(version uint64, from, to []byte, yield func(key, value []byte) bool) (older uint64, err error) {
	return m.node.store.PagesOf(version, from, to, yield)
}

// Mend implements PageStore.
func (m *mends) Mend(key []byte, digest wire.Digest, why error) (node []byte, again bool) {
	n := m.node
	if !n.replayed.Load() { // no link is open
		return nil, false
	}
	m.mu.Lock()
	w := m.waiting[digest]
	if w != nil {
		m.mu.Unlock()
		<-w.ended
		return w.node, w.again
	}
	w = &mend{heard: make(chan wire.Message, len(n.peers)), ended: make(chan struct{})}
	m.waiting[digest] = w
	n.in.Drop(true) // the loop may need the page, and an answer must not wait behind messages for the loop
	m.mu.Unlock()
	n.observer.StoreFault("lost page")
	n.log.Debug("the disk has lost a page of a file; the other replicas are asked for it", "replica", n.self, "key", hex.EncodeToString(key), "err", why)
	m.turn.Lock()
	w.node, w.again = m.fetch(key, digest, w.heard)
	m.turn.Unlock()
	m.mu.Lock()
	if w.node != nil {
		delete(m.missing, digest)
	} else if !m.patient(digest, time.Now()) {
		w.again = false
	}
	delete(m.waiting, digest)
	n.in.Drop(len(m.waiting) > 0)
	m.mu.Unlock()
	close(w.ended)
	m.rewrite(key, why)
	return w.node, w.again
}

// fetch asks one replica after the other for a node, those last that have failed lately. If one of them did not answer, it is worth another try.
func (m *mends) fetch(key []byte, digest wire.Digest, heard <-chan wire.Message) (node []byte, again bool) {
	n := m.node
	clock := func() int64 { return int64(time.Since(n.started)) }
	for asked := make([]bool, len(n.peers)); slices.Contains(asked, false); {
		began := clock()
		i, _ := m.from.Choose(began, 0, func(i int) bool { return !asked[i] })
		asked[i] = true
		node, err := m.ask(n.peers[i], key, digest, heard)
		switch {
		case node != nil:
			m.from.Took(i, clock()-began, int64(mendTry/10), clock())
			return node, false
		case errors.Is(err, errStopped):
			return nil, false
		}
		m.from.Strike(i, clock())
		again = again || err != nil
	}
	return nil, again
}

var errLate, errStopped = errors.New("no answer in time"), errors.New("the replica stops")

// ask asks one replica for a node. Both results are nil if it says that it has none.
func (m *mends) ask(to wire.Principal, key []byte, digest wire.Digest, heard <-chan wire.Message) ([]byte, error) {
	n := m.node
	stable, _ := n.driver.states.Newest() // without one, the answer names a state that the other one has
	root := stable.At.Root
	send := func() { // the root tells the answer from one to a state transfer (transfer.Download)
		n.send(to, wire.Encode(&wire.Fetch{Replica: n.self, Root: root, Digests: []wire.Digest{root, wire.Place(key), digest}}))
	}
	send()
	for late := time.After(mendTry); ; {
		select {
		case answer := <-heard:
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
				if ours {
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
		case <-m.stop:
			return nil, errStopped
		case <-n.done:
			return nil, errStopped
		}
	}
}

// deliver passes an answer to those who wait for one. It runs on the link's reader goroutine.
func (m *mends) deliver(answer wire.Message) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, w := range m.waiting {
		select {
		case w.heard <- answer:
		default: // it is asked for again
		}
	}
}

// rewrite makes the worker write the pages of a damaged table again; key is one of them, if it is known. It is safe on any goroutine, and
// uses no store itself.
func (m *mends) rewrite(key []byte, why error) {
	if !m.node.replayed.Load() {
		return // the damage is found again, as below
	}
	m.mu.Lock()
	queued := m.queued
	if !queued || key != nil {
		m.queued, m.key, m.why = true, key, why
	}
	m.mu.Unlock()
	if queued {
		return
	}
	m.node.log.Error("the disk has lost or changed pages of files, which now come from the other replicas; see the kernel's log, and replace the disk if that goes on",
		"replica", m.node.self, "err", why)
	m.node.worker.do(func() {
		m.mu.Lock()
		key, why := m.key, m.why
		m.mu.Unlock()
		m.node.worker.rewrite(key, why)
		m.mu.Lock()
		m.queued = false
		m.mu.Unlock()
	})
}

// rewrite writes the pages of a damaged table again, from the state that the store should have.
func (w *worker) rewrite(key []byte, why error) {
	w.writing.Lock()
	defer w.writing.Unlock()
	n := w.node
	wrote, err := uint64(0), store.ErrNotPages
	switch {
	case n.keeper != nil:
		wrote, err = n.keeper.Repair(key, why)
		defer w.tidy()
	case w.persisted == nil:
		return // the next checkpoint replaces everything
	case n.cached != nil:
		wrote, err = n.store.Rewrite(key, why, func(from, to []byte, emit func(key, value []byte) error) error {
			return n.cached.Between(w.persisted, from, to, emit)
		})
	}
	var lost LostPage
	switch {
	case errors.As(err, &lost): // perhaps the disk is only away for a moment: what it has must stay
		n.log.Warn("the pages in a damaged part of the disk cannot be written elsewhere yet", "replica", n.self, "err", err)
	case errors.Is(err, store.ErrNotPages):
		n.store.Condemn(why)
		n.storeFailed(why)
	case err != nil:
		n.storeFailed(err)
	default:
		n.log.Warn("the pages in a damaged part of the disk were written elsewhere", "replica", n.self, "bytes", wrote)
	}
}
