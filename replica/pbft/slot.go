package pbft

import (
	"math"
	"slices"

	"bfsd/replica/pbft/internal/pacemaker"
	"bfsd/replica/wire"
)

// slot is the state of one sequence number in the window.
type slot struct {
	seq    wire.Seq
	timing pacemaker.Timing

	// The proposal of the core's view, from a PRE-PREPARE or a NEW-VIEW.
	proposed bool
	planned  bool // from a NEW-VIEW
	digest   wire.Digest
	since    int64         // when it arrived
	pushed   bool          // its requests may be on their way unasked
	backed   bool          // this replica or f+1 others have accepted it, which proves its requests authentic
	unsure   *wire.Request // the first one in it that this replica could not authenticate at first
	accepted bool          // all bodies present and authentic, recorded, PREPARE sent
	prepared bool          // prepared certificate of this view, durably recorded, COMMIT sent

	// Votes, by replica. A vote of a later view replaces one of an earlier view; within a view the first counts.
	prepares, commits, decideds []vote

	// The outcome.
	decided  bool
	decision wire.Digest

	// Execution.
	executed   bool
	ran        int64 // when
	executedAs wire.Digest
	undo       []undoClient

	// For view changes (TOCS §4.5.2): the last prepared certificate, and the latest view of each digest.
	inP bool
	p   wire.PreparedEntry
	q   []wire.PreparedEntry

	cookies *cookieFields // of the last certificate that had any

	contents []*batch    // the batches whose content is known
	wanted   wire.Digest // a batch that a new primary needs for its NEW-VIEW (A3)

	pinned int // bytes of later, dropped slots that the log keeps while this one is in window.old
}

// vote is one replica's vote on a slot.
type vote struct {
	set    bool
	view   wire.View
	digest wire.Digest
	cookie wire.MAC // of a PREPARE
	at     int64    // when it was last heard (expiry.go)
}

// maxQ bounds the digests that one slot remembers in Q. The entry of the lowest view goes first. That cannot hide a
// committed batch: once d committed in v, no correct replica pre-prepares another digest for this number in a later
// view, so d's entry stays the newest. evidence.go covers the certificates that could still need a dropped entry.
const maxQ = 4

func newSlot(seq wire.Seq, n int) *slot {
	votes := make([]vote, 3*n)
	return &slot{seq: seq, prepares: votes[:n:n], commits: votes[n : 2*n : 2*n], decideds: votes[2*n:]}
}

// cast records a vote and reports whether it is new.
func (c *Core) cast(votes []vote, from wire.ReplicaID, v wire.View, d wire.Digest) bool {
	w := &votes[from]
	if w.set && w.view >= v {
		if w.view == v && w.digest == d {
			w.at = c.now
		}
		return false
	}
	*w = vote{set: true, view: v, digest: d, at: c.now}
	return true
}

func count(votes []vote, v wire.View, d wire.Digest) int {
	n := 0
	for i := range votes {
		if votes[i].set && votes[i].view == v && votes[i].digest == d {
			n++
		}
	}
	return n
}

// leaveView drops the proposal; votes stay, because they carry their view.
func (s *slot) leaveView() {
	s.proposed, s.planned, s.accepted, s.prepared, s.backed, s.unsure = false, false, false, false, false, nil
	s.timing.Dropped()
	s.digest, s.wanted = wire.NullDigest, wire.NullDigest
	s.trim()
}

// trim drops the contents that no view change or decision can need any more.
func (s *slot) trim() {
	s.contents = slices.DeleteFunc(s.contents, func(b *batch) bool {
		return (!s.decided || s.decision != b.digest) &&
			!slices.ContainsFunc(s.q, func(e wire.PreparedEntry) bool { return e.Digest == b.digest })
	})
}

// content finds the batch with a digest; known is false if its content must be fetched. The null batch is nil.
func (s *slot) content(d wire.Digest) (b *batch, known bool) {
	if d == wire.NullDigest {
		return nil, true
	}
	for _, b := range s.contents {
		if b.digest == d {
			return b, true
		}
	}
	return nil, false
}

// incomplete reports whether a batch's content or one of its bodies is missing.
func (s *slot) incomplete(d wire.Digest) bool {
	b, known := s.content(d)
	return !known || b != nil && b.missing > 0
}

// enterP records a prepared certificate; the latest ballot wins.
func (s *slot) enterP(e wire.PreparedEntry) {
	if !s.inP || ballotLess(s.p, e) {
		s.inP, s.p = true, e
	}
}

// enterQ records a pre-prepare and reports whether it is new; for each digest the latest ballot wins.
func (s *slot) enterQ(e wire.PreparedEntry) bool {
	lowest := 0
	for i := range s.q {
		if s.q[i].Digest == e.Digest {
			newer := ballotLess(s.q[i], e)
			if newer {
				s.q[i] = e
			}
			return newer
		}
		if ballotLess(s.q[i], s.q[lowest]) {
			lowest = i
		}
	}
	if len(s.q) < maxQ {
		s.q = append(s.q, e)
	} else {
		s.q[lowest] = e
	}
	return true
}

type batch struct {
	digest    wire.Digest
	content   []byte
	choice    []byte
	digests   []wire.Digest
	requests  []*wire.Request // nil while the body is missing
	runs      []wire.Run      // by request: where the log has its pages (shed.go); nil: unknown
	authentic []bool          // this replica's MAC verified, by request
	missing   int
	bytes     int  // of the bodies
	room      int  // bytes of bodies that still fit: bounds the memory that a faulty primary can fill by naming digests
	oversized bool // a body did not fit: refuse the proposal
	logged    bool // a log record holds the content
}

// newBatch makes a batch without bodies. bytes limits the bodies of a batch of more than one request.
func newBatch(d wire.Digest, content []byte, w *wire.Batch, bytes int) *batch {
	n := len(w.Requests)
	if n == 1 {
		bytes = math.MaxInt
	}
	return &batch{
		room: bytes, digest: d, content: content, choice: w.Choice, digests: w.Requests,
		requests: make([]*wire.Request, n), authentic: make([]bool, n), missing: n,
	}
}

// put fills in a body, if it fits.
func (b *batch) put(i int, r *wire.Request, authentic bool) {
	if b.requests[i] == nil {
		if r.BodySize() > b.room {
			b.oversized = true
			return
		}
		b.requests[i] = r
		b.room -= r.BodySize()
		b.bytes += r.BodySize()
		b.missing--
	}
	b.authentic[i] = b.authentic[i] || authentic
}

// liftSizeLimit lifts the bound for a batch that correct replicas have accepted: this replica needs it, whatever their
// limit.
func (s *slot) liftSizeLimit(d wire.Digest) {
	if b, _ := s.content(d); b != nil {
		b.room, b.oversized = math.MaxInt, false
	}
}
