package transfer

import (
	"cmp"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"bfsd/replica/peers"
	"bfsd/replica/wire"
)

// Node is an encoded node of the state, already checked against its digest.
type Node struct {
	Digest   wire.Digest
	Encoding []byte // part of a message: copy it, do not keep it
}

// ErrGone says that no source has the state any longer, or that none sends correct nodes.
var ErrGone = errors.New("no replica sends that state any longer")

const (
	// Retry is how much longer than usual a source may take before others are asked: more than TCP needs for a lost packet.
	Retry = 500 * time.Millisecond
	// giveUp is how long all sources may be silent before they are dropped: they may be busy, or restart.
	giveUp = 20 * time.Second
	// ahead is the number of FETCHes in flight to one source, so that it never waits for the next. All together name at most as many nodes as one could.
	ahead    = 4
	chunkMax = wire.MaxDigests / ahead
)

// Download fetches the nodes of one state from several peers at once. It checks each node against the digest it was
// requested by, so one honest source is enough, and a source that sends a wrong node is dropped.
//
// The answers may share one slow link, behind each other and the messages of the protocol. So a download requests only as
// much as arrives within a fraction of a second (source.adapt), and takes no source for silent that is only as slow as the
// others.
//
// It neither waits nor sends: the caller passes the time, the answers, and a function that sends. A Fetcher does that for
// a process, and the simulator for its replicas.
type Download struct {
	Progress
	// Linked reports whether a source can be reached now. Others are asked only if none can. nil: all can.
	Linked func(wire.ReplicaID) bool

	root    wire.Digest
	sources []*source
	table   *peers.Table // of the sources, in their order; due are FETCHes
	began   time.Time    // the table's time counts from here
	heard   time.Time    // when a source last sent what it was asked for

	missing map[wire.Digest]struct{} // wanted and not received yet
	queue   []wire.Digest            // missing digests not requested from any source; may include a few received late
	retry   time.Duration            // usually Retry
	nodes   []Node                   // scratch
	hasher  hasher
}

// Progress counts the nodes and bytes of a download. It may be read on any goroutine.
type Progress struct {
	Nodes atomic.Uint64 // fetched
	Bytes atomic.Uint64 // fetched
	Kept  atomic.Uint64 // bytes that were here already
	Size  atomic.Uint64 // bytes of the whole state, as the sources say; 0: not known yet

	sizeLeast atomic.Uint64 // bytes that f+1 sources say it has at least; 0: fewer have answered
}

// unsolicitedMax bounds the unsolicited answers of a source. An honest one may still be answering an earlier download, but
// in order, so only before it answers this one. More than that would only make us hash garbage.
const unsolicitedMax = chunkMax / 2

// source is one peer that may have the state.
type source struct {
	id wire.ReplicaID
	*peers.Peer
	asked       []sentFetch   // unanswered FETCHes, oldest first
	since       time.Time     // when it last sent something, or was asked while idle
	silent      bool          // it has not answered since its last timeout
	chunk       int           // nodes in its next FETCH
	took        time.Duration // its latest answer; 0: there was none
	quickest    time.Duration // its quickest answer
	adapted     time.Time     // when chunk last changed
	unsolicited int           // answers that match no FETCH of this download
	gone        bool          // dropped: it lacks the state, sends wrong nodes, or is silent
	lacks       bool          // it says that it lacks the state
	size        uint64        // of the whole state in bytes, by its own account
}

type sentFetch struct {
	digests []wire.Digest
	at      time.Time
	late    bool // timed out, and requested from others as well
}

// NewDownload begins to fetch the state with a root. A source has to answer within retry, usually Retry.
func NewDownload(root wire.Digest, from []wire.ReplicaID, retry time.Duration) *Download {
	d := &Download{root: root, missing: make(map[wire.Digest]struct{}), retry: retry, table: peers.New(len(from))}
	for i, id := range from {
		d.sources = append(d.sources, &source{id: id, Peer: &d.table.Peers[i], chunk: 1})
	}
	return d
}

// Want adds nodes to those that are missing.
func (d *Download) Want(more []wire.Digest) {
	for _, digest := range more {
		d.missing[digest] = struct{}{}
	}
	d.queue = append(d.queue, more...)
}

// Wants reports whether nodes are missing.
func (d *Download) Wants() bool { return len(d.missing) > 0 }

// Wait is how long to wait for an answer before the next TimeOut: longer than the sources usually take. That is their
// median, because some may lie.
func (d *Download) Wait() time.Duration {
	return d.retry + 2*time.Duration(d.median(func(s *source) uint64 { return uint64(s.took) }))
}

// Ask requests missing nodes from the sources that may have more FETCHes in flight. Sources that were late are asked only if there are
// no others, and one at a time. The error is ErrGone if no source is left.
func (d *Download) Ask(now time.Time, request func(to wire.ReplicaID, digests []wire.Digest)) error {
	for len(d.queue) > 0 {
		anyLinked := slices.ContainsFunc(d.sources, d.usable)
		i, good := d.table.Pick(d.at(now), func(i int) bool { return d.usable(d.sources[i]) || !anyLinked && !d.sources[i].gone })
		if i < 0 && anyLinked {
			continue // its link has just broken
		}
		if i < 0 {
			return ErrGone
		}
		s := d.sources[i]
		if s.Due >= ahead || !good && s.Due > 0 {
			return nil
		}
		digests := d.take(s.chunk)
		if len(digests) == 0 {
			return nil
		}
		if s.Due == 0 {
			s.since = now
		}
		d.table.Ask(i, 1)
		s.asked = append(s.asked, sentFetch{digests: digests, at: now})
		request(s.id, digests)
	}
	return nil
}

func (d *Download) usable(s *source) bool { return !s.gone && (d.Linked == nil || d.Linked(s.id)) }

// at is a moment in the table's time, which setting the machine's clock does not change.
func (d *Download) at(now time.Time) int64 {
	if d.began.IsZero() {
		d.began, d.heard = now, now
	}
	return int64(now.Sub(d.began))
}

// take removes up to limit missing digests from the queue.
func (d *Download) take(limit int) []wire.Digest {
	digests := make([]wire.Digest, 0, min(limit, len(d.queue)))
	for len(digests) < cap(digests) && len(d.queue) > 0 {
		if d.lacks(d.queue[0]) {
			digests = append(digests, d.queue[0])
		}
		d.queue = d.queue[1:]
	}
	return digests
}

// Receive handles an answer and returns the missing nodes in it, valid until the next call.
func (d *Download) Receive(m wire.Message, now time.Time) []Node {
	switch m := m.(type) {
	case *wire.MetaData:
		if s := d.from(m.Replica); s != nil && m.Root == d.root && s.Due > 0 {
			s.lacks = true
			d.drop(s)
		}
	case *wire.Data:
		if s := d.from(m.Replica); s != nil && !s.gone && m.Root == d.root {
			s.size = m.Size
			d.Size.Store(d.median(func(s *source) uint64 { return s.size })) // some may lie
			d.sizeLeast.Store(d.credibleSize())
			return d.use(s, m.Nodes, now)
		}
	}
	return nil
}

// credibleSize is the largest size that f+1 sources confirm, if all replicas are sources. Unlike the
// median, a faulty one cannot raise it by answering first.
func (d *Download) credibleSize() uint64 {
	sizes := make([]uint64, 0, 16)
	for _, s := range d.sources {
		sizes = append(sizes, s.size)
	}
	slices.Sort(sizes)
	faulty := (len(sizes) - 1) / 3
	return sizes[len(sizes)-1-faulty]
}

// use extracts the missing nodes from an answer of s.
func (d *Download) use(s *source, answer [][]byte, now time.Time) []Node {
	d.nodes = d.nodes[:0]
	var first wire.Digest
	for i, digest := range d.hasher.sum(answer) {
		encoding := answer[i]
		if i == 0 {
			first = digest
		}
		if d.lacks(digest) {
			delete(d.missing, digest)
			d.nodes = append(d.nodes, Node{digest, encoding})
			d.Bytes.Add(uint64(len(encoding)))
		}
	}
	d.Nodes.Add(uint64(len(d.nodes)))
	// A lost FETCH may have named the same nodes, and others.
	k := slices.IndexFunc(s.asked, func(a sentFetch) bool {
		return len(a.digests) == len(answer) && a.digests[0] == first && !slices.ContainsFunc(a.digests, d.lacks)
	})
	asked := slices.ContainsFunc(s.asked, func(a sentFetch) bool { return slices.Contains(a.digests, first) })
	switch {
	case !asked && first == d.root: // to the replica's question for a lost page (package replica, mend.go), which names the root as well
	case !asked && len(answer) > 0 && (len(s.asked) == 0 || s.took == 0): // to an earlier download of this state?
		if s.unsolicited++; s.unsolicited > unsolicitedMax {
			d.drop(s)
		}
	case k < 0:
		d.drop(s)
	default:
		s.since, d.heard = now, now
		s.adapt(s.asked[k].at, now, d.retry)
		if !s.asked[k].late {
			s.Due--
			d.table.Took(slices.Index(d.sources, s), int64(s.took), int64(d.retry), d.at(now))
		}
		d.again(s, k) // it answers in order, so the answers to these are lost, or large ones that this one has overtaken on the link
		recent := slices.IndexFunc(s.asked, func(a sentFetch) bool { return s.asked[k].at.Sub(a.at) < d.retry })
		s.asked = slices.Delete(s.asked, k, k+1)[max(recent, k-chunkMax):]
		s.silent = false
	}
	return d.nodes
}

func (d *Download) lacks(digest wire.Digest) bool {
	_, missing := d.missing[digest]
	return missing
}

// again moves the digests of a source's first unanswered FETCHes to the front of the queue, once.
func (d *Download) again(s *source, first int) {
	for i := range first {
		if a := &s.asked[i]; !a.late {
			d.queue = append(slices.Clone(a.digests), d.queue...)
			a.late = true
			s.Due--
		}
	}
}

// TimeOut requests overdue nodes from other sources as well. It reports whether any were overdue.
func (d *Download) TimeOut(now time.Time) (late bool) {
	wait, lacking, quiet := d.Wait(), 0, now.Sub(d.heard)
	away := quiet >= wait/2 // the network, or this host is busy: no source is to blame, and duplicate requests would make that worse
	if away {
		wait = max(wait, quiet/4)
	}
	for _, s := range d.sources {
		if s.lacks {
			lacking++
		}
	}
	for i, s := range d.sources {
		if s.Due == 0 || now.Sub(s.since) < wait {
			continue
		}
		late = true
		d.again(s, len(s.asked))
		if !away {
			d.table.Strike(i, d.at(now))
		}
		s.chunk = 1
		// A silent source must not hold up the fetch of a newer state while most say that they no longer have this one.
		if quiet > giveUp || s.silent && 2*lacking > len(d.sources) {
			d.drop(s)
		}
		s.silent = true
	}
	return late
}

// adapt learns from an answer how much to request at a time. Twice as much if it came almost as quickly as any; half if it
// waited for long behind others. It does so once a round trip, to see the effect.
func (s *source) adapt(asked, now time.Time, retry time.Duration) {
	s.took = max(1, now.Sub(asked))
	s.quickest = min(cmp.Or(s.quickest, s.took), s.took)
	if asked.Before(s.adapted) {
		return
	}
	switch waited := s.took - s.quickest; {
	case waited < retry/4:
		s.chunk = min(2*s.chunk, chunkMax)
	case waited > retry:
		s.chunk = max(s.chunk/2, 1)
	default:
		return
	}
	s.adapted = now
}

// drop stops using a source.
func (d *Download) drop(s *source) {
	s.gone, s.took = true, 0
	d.again(s, len(s.asked))
	s.asked = nil
	*s.Peer = peers.Peer{} // the others are not compared with it
}

func (d *Download) from(id wire.ReplicaID) *source {
	for _, s := range d.sources {
		if s.id == id {
			return s
		}
	}
	return nil
}

// median is that of a number that some sources have given; 0: none has.
func (d *Download) median(of func(*source) uint64) uint64 {
	var known []uint64
	for _, s := range d.sources {
		if n := of(s); n > 0 {
			known = append(known, n)
		}
	}
	if len(known) == 0 {
		return 0
	}
	slices.Sort(known)
	return known[(len(known)-1)/2]
}
