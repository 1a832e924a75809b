// Package missing decides when a replica asks whom for the requests and batches that it lacks, so
// that each crosses its link once. It knows no votes: the core lists its needs, and sends the
// questions. It is deterministic, because its callers pass the time, in nanoseconds.
//
// Start with Fetcher.Plan. "Missing bodies" in replica/pbft/PROTOCOL.md has the rules.
package missing

import (
	"math/bits"
	"slices"

	"bfsd/replica/peers"
	"bfsd/replica/wire"
)

// AnswerBytes is the size of an answer, unless one body is larger.
const AnswerBytes = 1 << 20

// Need is a request or a batch that the replica lacks.
type Need struct {
	Digest  wire.Digest
	Batch   bool   // nobody pushes a batch's content beside a proposal, so no arriving frame is it
	After   int64  // until then it may come unasked, even if nothing is arriving yet
	Urgent  bool   // the group waits, so a second copy costs less than a long wait
	Holders uint64 // the set of replicas that say they have it
	From    Source
}

// Source says who may be asked.
type Source int

// The sources.
const (
	AnyReplica Source = iota // the holders first
	Holders
	Client
)

// Question is a FETCH-REQUEST. One for a client has one digest.
type Question struct {
	Client  bool
	Replica wire.ReplicaID
	Digests []wire.Digest
}

// Fetcher owns all open questions. A digest is in one at most, and a peer has one at most.
type Fetcher struct {
	self   wire.ReplicaID
	f      int
	table  *peers.Table
	open   []question // by replica
	times  answerTimes
	wants  []*want               // the most urgent first
	index  map[wire.Digest]*want // for look-up only
	bodies int                   // how many of wants are requests
	size   int                   // of the largest request in the last answer

	in   Inflow // see Observe
	lost uint64 // likewise
}

type want struct {
	Need
	listed bool   // in the current Plan
	moved  int64  // when the queue before it last moved, or its client was asked
	due    bool   // it is not expected to come unasked
	tried  uint64 // the set of replicas that were asked in this round
	asked  int64  // when the last of them was
}

type question struct {
	digests   []wire.Digest // nil: none is open
	bodies    int
	at, limit int64
}

// NewFetcher returns the fetcher of one of 3f+1 replicas. Peers get twice delay to answer, or longer
// if they usually need it. timeout is that of a view change.
func NewFetcher(self wire.ReplicaID, f int, delay, timeout int64) *Fetcher {
	n := 3*f + 1
	return &Fetcher{
		self: self, f: f, table: peers.New(n), open: make([]question, n), index: map[wire.Digest]*want{}, size: AnswerBytes,
		times: answerTimes{f: f, delay: delay, timeout: timeout, since: make([]int64, n), took: make([]int64, n)},
	}
}

// Observe takes what is arriving, and the set of replicas without a link.
func (f *Fetcher) Observe(in Inflow, lost uint64) { f.in, f.lost, f.times.trip = in, lost, in.Trip }

// Usual is how long an answer takes; 0: unknown.
func (f *Fetcher) Usual() int64 { return max(f.times.usual(), f.times.trip) }

// Timeout is how long an answer may take at present.
func (f *Fetcher) Timeout() int64 { return f.times.limit() + f.queueTime() }

// queueTime is how long a body may stay behind the bytes that are arriving: twice as long as the
// link needs for one from each sender. It drops to 0 when they stop or trickle.
func (f *Fetcher) queueTime() int64 { return 2 * int64(min(1+f.bodies, len(f.open))) * f.in.Frame }

// Plan returns the questions to send now. needs are all that the replica has, the most urgent first.
func (f *Fetcher) Plan(now int64, needs []Need) (list []Question) {
	if f.update(now, needs); len(f.wants) == 0 {
		return nil
	}
	budget := f.f + 3 - f.expire(now) // three answers keep a link full, beside f mute peers
	overdue, avoided := f.doubted(now)
	for _, w := range f.wants {
		if w.due = w.due || !f.mayCome(now, w); !w.due || f.isOpen(w.Digest) {
			continue
		}
		if w.From == Client && bits.OnesCount64(w.Holders) <= f.f { // or a correct replica has it
			w.due, w.moved = false, now+f.times.limit() // it comes like any other request
			list = append(list, Question{Client: true, Digests: []wire.Digest{w.Digest}})
			continue
		}
		id, ok := f.choose(now, w, f.candidates(now, w, overdue, avoided), list, budget > 0)
		if !ok {
			continue
		}
		if f.open[id].digests == nil {
			budget--
			f.open[id] = question{at: now, limit: f.times.limit()}
			f.table.Ask(id, 0)
			f.times.asked(now, id)
			list = append(list, Question{Replica: wire.ReplicaID(id)})
		}
		f.open[id].add(w)
		w.tried, w.asked = w.tried|1<<id, now
	}
	for i, q := range list {
		if !q.Client {
			list[i].Digests = f.open[q.Replica].digests
		}
	}
	return list
}

// mayCome reports whether a want may still come unasked. Senders keep their order, so it is not
// queued at one that has been idle since it should have left.
func (f *Fetcher) mayCome(now int64, w *want) bool {
	queue := min(f.queueTime(), f.in.Run+pause)
	switch {
	case w.Batch:
		queue = 0
	case w.Urgent:
		queue = min(queue, f.in.Frame)
	}
	return now < max(w.After, w.moved)+queue
}

// update makes the wants those of the needs. A proposed request that has come unasked shows that
// the later ones may be queued behind it. Other needs come and go as a faulty client likes.
func (f *Fetcher) update(now int64, needs []Need) {
	old := f.wants
	f.wants, f.bodies = nil, 0
	for _, w := range old {
		w.listed = false
	}
	for _, n := range needs {
		w := f.index[n.Digest]
		if w == nil {
			w = new(want)
			f.index[n.Digest] = w
		}
		if w.listed {
			w.join(n)
			continue
		}
		if w.Need, w.listed, f.wants = n, true, append(f.wants, w); !n.Batch {
			f.bodies++
		}
	}
	moved := false
	for _, w := range old {
		if !w.listed {
			moved = moved || w.From == AnyReplica && !w.Batch && w.asked == 0
			delete(f.index, w.Digest)
		} else if moved {
			w.due, w.moved = false, max(w.moved, now)
		}
	}
}

// join adds the sources of another need for the same digest. Anybody can name a digest, and must not
// hide those who have its request.
func (w *want) join(n Need) {
	if w.Holders |= n.Holders; w.From == Holders {
		w.From = n.From
	}
}

// expire gives up the questions whose answers are not coming, and counts the others.
func (f *Fetcher) expire(now int64) (open int) {
	for id, q := range f.open {
		timeout := q.limit + f.in.Frame // for its first bytes
		if f.in.From>>id&1 != 0 {
			timeout = f.Timeout()
		}
		switch {
		case q.digests == nil:
		case f.lost>>id&1 == 0 && now-q.at < timeout:
			open++
		default:
			f.open[id] = question{}
			f.times.missed(now, q.at)
			f.table.Strike(id, now)
		}
	}
	return open
}

func (f *Fetcher) isOpen(d wire.Digest) bool {
	return slices.ContainsFunc(f.open, func(q question) bool { return slices.Contains(q.digests, d) })
}

// candidates is the set of the best replicas to ask. A want rather waits for a good peer than asks
// one that has failed lately.
func (f *Fetcher) candidates(now int64, w *want, overdue, avoided uint64) uint64 {
	all := (1<<len(f.open) - 1) &^ (f.lost | 1<<f.self)
	if f.in.Slow {
		all &^= overdue // their answers may be stuck on the link, and more would only queue
	}
	if w.From != AnyReplica {
		all &= w.Holders
	}
	if all&^w.tried == 0 && now-w.asked >= f.times.limit() {
		w.tried = 0
	}
	set := prefer(all&^w.tried, w.Holders)
	return prefer(prefer(set, ^overdue), ^avoided)
}

// choose returns the replica of a set to ask: by one of the questions that are being made, or by
// another one if mayOpen.
func (f *Fetcher) choose(now int64, w *want, set uint64, making []Question, mayOpen bool) (id int, ok bool) {
	for _, q := range making {
		fits := w.Batch || (f.open[q.Replica].bodies+1)*f.size <= AnswerBytes
		if !q.Client && set>>q.Replica&1 != 0 && fits {
			return int(q.Replica), len(f.open[q.Replica].digests) < wire.MaxDigests
		}
	}
	id, _ = f.table.Pick(now, func(id int) bool { return mayOpen && set>>id&1 != 0 && f.open[id].digests == nil })
	return id, id >= 0
}

// doubted returns the peers that still owe an answer, and those that have failed lately.
func (f *Fetcher) doubted(now int64) (overdue, avoided uint64) {
	for id, since := range f.times.since {
		if since != 0 && since != f.open[id].at && now-since < forgotten {
			overdue |= 1 << id
		}
		if f.table.Avoids(id, now) {
			avoided |= 1 << id
		}
	}
	return overdue, avoided
}

// prefer returns the better part of a set, unless that is empty.
func prefer(set, better uint64) uint64 {
	if set&better != 0 {
		return set & better
	}
	return set
}

func (q *question) add(w *want) {
	if q.digests = append(q.digests, w.Digest); !w.Batch {
		q.bodies++
	}
}

// Answered takes a REQUEST-BODY, and the digests of its batches.
func (f *Fetcher) Answered(now int64, m *wire.RequestBody, batches []wire.Digest) {
	q, id := f.open[m.Replica], int(m.Replica)
	got, largest := batches, 0
	for _, r := range m.Requests() {
		got, largest = append(got, r.Digest()), max(largest, r.Size())
	}
	asked := func(d wire.Digest) bool { return slices.Contains(q.digests, d) }
	if q.digests != nil && len(got) > 0 && !slices.ContainsFunc(got, asked) {
		return // it answers an earlier question
	}
	f.open[id] = question{}
	if f.times.answered(now, id, len(got) == 0); q.digests == nil || len(got) == 0 {
		return
	}
	f.table.Took(id, now-q.at, f.times.delay+f.queueTime(), now)
	if q.bodies > 0 && largest > 0 {
		f.size = largest
	}
	// The peer works, and is worth another try. But others are asked first for the rest of this
	// question, in case it dribbles.
	for _, w := range f.wants {
		if w.tried &^= 1 << id; asked(w.Digest) {
			w.tried = 1 << id
		}
	}
}
