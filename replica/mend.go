package replica

import (
	"encoding/hex"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"bfsd/internal/base/tree"
	"bfsd/replica/internal/repair"
	"bfsd/replica/store"
	"bfsd/replica/wire"
)

// A page that the disk has lost comes from another replica: whatever needs it waits for that. The worker then writes the pages around it
// again, so that the damage is gone before the database meets it.

// mends replaces lost pages. It implements PageStore with the store, and is safe on any goroutine.
// peers and worker are set late, so Mend and rewrite do nothing until the log is replayed.
type mends struct {
	*incarnation
	disk   *storage
	peers  atomic.Pointer[repair.Fetcher] // of the current epoch
	worker *worker

	mu     sync.Mutex // guards the fields below
	queued bool       // the worker will write damaged pages again, because of
	key    []byte     // this one, if it is known
	why    error

	reported time.Time // when damage to the log was last reported
}

// Pairs implements PageStore.
func (m *mends) Pairs(version uint64, from, to []byte, yield func(key, value []byte) bool) (older uint64, err error) {
	return m.disk.store.PagesOf(version, from, to, yield)
}

// Mend implements PageStore.
func (m *mends) Mend(key []byte, digest wire.Digest, why error) (node []byte, again bool) {
	if !m.replayed.Load() { // no link is open
		return nil, false
	}
	return m.peers.Load().Fetch(key, digest, why)
}

// lost reports a page before the other replicas are asked for it.
func (m *mends) lost(key []byte, why error) {
	m.observer.StoreFault("lost page")
	m.log.Debug("the disk has lost a page of a file; the other replicas are asked for it", "replica", m.self, "key", hex.EncodeToString(key), "err", why)
}

// reportInterval is the least time between two reports of pages that the log has lost.
const reportInterval = time.Minute

// asked follows each try to fetch a page. A page of the log needs no rewrite: it stays in memory
// until the next checkpoint writes it.
func (m *mends) asked(key []byte, why error) {
	if !errors.Is(why, tree.ErrNotInLog) {
		m.rewrite(key, why)
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if time.Since(m.reported) >= reportInterval {
		m.reported = time.Now()
		m.report(why)
	}
}

func (m *mends) report(why error) {
	m.log.Error("the disk has lost or changed pages of files, which now come from the other replicas; see the kernel's log, and replace the disk if that goes on",
		"replica", m.self, "err", why)
}

// rewrite makes the worker write the pages of a damaged table again; key is one of them, if it is known. It is safe on any goroutine, and
// uses no store itself.
func (m *mends) rewrite(key []byte, why error) {
	if !m.replayed.Load() {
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
	m.report(why)
	m.worker.jobs.Do(func() {
		m.mu.Lock()
		key, why := m.key, m.why
		m.mu.Unlock()
		m.worker.rewrite(key, why)
		m.mu.Lock()
		m.queued = false
		m.mu.Unlock()
	})
}

const repairPutOff = "the pages in a damaged part of the disk cannot be written elsewhere yet"

// rewrite writes the pages of a damaged table again, from the state that the store should have.
func (w *worker) rewrite(key []byte, why error) {
	w.writing.Lock()
	defer w.writing.Unlock()
	if key != nil { // a repair that fails stops the replica, so a page waits while the disk is away
		if _, _, err := w.disk.store.Meta(); store.IsUnread(err) {
			w.log.Warn(repairPutOff, "replica", w.self, "err", err)
			return
		}
	}
	w.disk.layout.repair(w, key, why)
}

// repaired acts on the result of a repair.
func (w *worker) repaired(why error, wrote uint64, err error) {
	switch {
	case errors.As(err, new(LostPage)): // perhaps the disk is only away for a moment: what it has must stay
		w.log.Warn(repairPutOff, "replica", w.self, "err", err)
	case errors.Is(err, store.ErrNotPages):
		w.disk.store.Condemn(why)
		w.storeFailed(why)
	case err != nil:
		w.storeFailed(err)
	default:
		w.log.Warn("the pages in a damaged part of the disk were written elsewhere", "replica", w.self, "bytes", wrote)
	}
}
