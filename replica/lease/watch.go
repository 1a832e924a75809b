package lease

import (
	"bytes"
	"math/bits"
	"sync/atomic"

	"bfsd/replica/wire"
)

// Watch has the replicas that watch the objects of one result. Late replies add to it. Its methods
// need no mutex.
type Watch struct {
	news     uint64 // Holder.news before the request left
	replicas atomic.Uint64
}

// Expect returns the Watch of a request that has not left yet. It needs no mutex.
func (h *Holder) Expect() *Watch { return &Watch{news: h.news.Load()} }

// Result is what a quorum has agreed on for a request.
type Result struct {
	Digest  wire.Digest
	Ordered bool
	At      Place
	Effects []byte
}

// Count adds the sender of a reply if it counts for the result (rule 2). A replica that read a later
// state may have seen an object change and change back.
func (w *Watch) Count(r *wire.Reply, of *Result) {
	same := r.Watched && r.Digest == of.Digest && r.ReadOnly != of.Ordered
	if of.Ordered {
		same = same && r.Seq == of.At.Seq && bytes.Equal(r.Effects, of.Effects)
	} else {
		same = same && r.Seq <= of.At.Seq
	}
	if same {
		w.replicas.Or(1 << r.Replica)
	}
}

// Short reports whether some replicas watch, but fewer than a quorum. Late replies then decide.
func (w *Watch) Short(quorum int) bool {
	count := bits.OnesCount64(w.replicas.Load())
	return count > 0 && count < quorum
}

// watched is the part of a ledger's entry that says whether others may have changed its object.
type watched struct {
	since     Place  // all that the cache has of the object is from this state or a later one
	watch     *Watch // nil: no replica watches
	news      uint64 // Holder.news when the object entered the cache
	recalled  uint64 // the replicas that no longer watch
	learned   int64  // when it entered the cache
	hit       bool   // it was used later than the calls for which it was learned
	pause     pause
	contended int64 // until then: see Contended
}

// apply takes the recalls of a LEASE that the ledger lacks.
func (h *Holder) apply(m *wire.Lease, now int64) {
	s := &h.sources[m.Replica]
	if m.Recalls <= s.applied {
		return
	}
	missing := m.Recalls - s.applied
	s.applied = m.Recalls
	if missing > uint64(len(m.Objects)) { // a gap
		h.recallAll(s)
		return
	}
	if h.recall(m.Replica, m.Objects[uint64(len(m.Objects))-missing:], now) {
		h.recalls++
	}
}

// recall stops counting a replica for some objects, and reports whether that ends the use of one.
func (h *Holder) recall(by wire.ReplicaID, objects []Object, now int64) (ended bool) {
	news := h.news.Add(1)
	for _, o := range objects {
		h.sources[by].recalled[o%recalledKept] = news
		e := h.known[o]
		if e == nil {
			continue
		}
		before := bits.OnesCount64(e.recalled)
		e.recalled |= 1 << by
		if before <= h.f && bits.OnesCount64(e.recalled) > h.f { // so faulty replicas cause no pause
			e.pause.begin(now, h.term, e.hit)
			e.contended, ended = e.pause.until+h.term, true
		}
	}
	return ended
}

// recallAll stops counting a replica for all objects, without a visit to each.
func (h *Holder) recallAll(s *source) { s.reset = h.news.Add(1) }

// enter notes that all that the cache has of an object comes from one result.
func (h *Holder) enter(e *entry, at Place, w *Watch, now int64) {
	e.since, e.watch, e.news, e.recalled = at, w, h.news.Load(), 0
	e.learned, e.hit = now, false
	for i := range h.sources {
		s := &h.sources[i]
		if w != nil && max(s.reset, s.recalled[e.object%recalledKept]) > w.news { // rule 7
			e.recalled |= 1 << i
		}
	}
}

// counting returns the replicas that both lease and watch an object.
func (h *Holder) counting(e *entry, now int64) (replicas uint64) {
	if e == nil || e.void {
		return 0
	}
	watchers := uint64(0)
	if e.watch != nil {
		watchers = e.watch.replicas.Load() &^ e.recalled
	}
	for i := range h.sources {
		s := &h.sources[i]
		watches := watchers>>i&1 != 0 && s.reset <= e.news && s.applied >= s.announced
		if watches && s.inForce(now, h.term) {
			replicas |= 1 << i
		}
	}
	return replicas
}

func (h *Holder) fresh(e *entry, now int64) bool { return bits.OnesCount64(h.counting(e, now)) > 2*h.f }

// Counting returns the replicas that count for an object, and the place since which they do. The
// simulator checks that none of them has shown another client's later change.
func (h *Holder) Counting(o Object, now int64) (replicas uint64, since Place) {
	e := h.known[o]
	if e == nil {
		return 0, since
	}
	return h.counting(e, now), e.since
}

// State says what a cache may do about an object.
type State int

// The states.
const (
	Fresh  State = iota // answer, unless the object is Changing
	Stale               // learn it again
	Shared              // ask the replicas, and learn nothing
)

// Use returns an object's state, and notes that somebody wants it.
func (h *Holder) Use(o Object, now int64) State {
	e := h.known[o]
	if e == nil {
		return Stale
	}
	h.now = now
	h.touch(e)
	switch {
	case h.fresh(e, now):
		e.hit = e.hit || now-e.learned > h.term/pauseMin
		return Fresh
	case now < e.pause.until:
		return Shared
	}
	return Stale
}

// Learn reports whether the cache may take an object as the state at a place has it. Unless keep is
// set, it must first drop all that it has of the object.
func (h *Holder) Learn(o Object, at Place, w *Watch, now int64) (take, keep bool) {
	h.now = now
	if e := h.known[o]; h.fresh(e, now) {
		return !at.before(e.changed) && h.LearnPart(o, at), true
	}
	if !h.Ledger.Learn(o, at) {
		return false, false
	}
	e := h.known[o]
	h.enter(e, at, w, now)
	if h.Leased(now) && !h.fresh(e, now) { // it is recalled already, or late replies must still come
		e.pause.begin(now, h.term, false)
	}
	return true, false
}

// Changed is Ledger.Changed. An object that the cache lacks enters it under the change's watch.
func (h *Holder) Changed(o Object, at Place, w *Watch, now int64) Verdict {
	h.now = now
	lacked := h.known[o] == nil || h.known[o].void
	verdict := h.Ledger.Changed(o, at)
	if verdict == Apply && lacked {
		h.enter(h.known[o], at, w, now)
	}
	return verdict
}
