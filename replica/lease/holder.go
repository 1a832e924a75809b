package lease

import (
	"context"
	"sync"
	"sync/atomic"

	"bfsd/replica/wire"
)

// Holder counts one client's leases, and applies recalls to its Ledger (watch.go). Callers hold the
// mutex, unless a method says otherwise.
type Holder struct {
	sync.Mutex
	Ledger

	// Hits and Misses count the cache's reads without and with a call, for the replicas' status.
	Hits, Misses atomic.Uint64

	self wire.ClientID
	life uint64 // 0: not known yet
	f    int
	term int64

	number  uint64 // of the last request for a lease
	sent    [sentKept]question
	sources []source      // by replica
	news    atomic.Uint64 // counts the messages that have ended watches
	recalls uint64

	wanted    bool   // a read waits for the next question
	recalling uint64 // the replicas that have sent recalls without a lease since the last one
}

// Client is a Holder with the client that it belongs to.
type Client struct {
	*Holder
	// Now reads the client's clock.
	Now func() int64
	// Renew asks for leases if that is due, and reports whether a quorum of them is in force. It
	// takes the mutex. Call it for each read that the cache could answer.
	Renew func() bool
	// Complete reports whether Now will count all time that has passed before this call. In a virtual machine it may not.
	Complete func() bool
	// Await asks for the lease with a number, and reports whether it is Granted. It takes the mutex.
	Await func(ctx context.Context, number uint64) bool
}

// question is a request for a lease.
type question struct {
	number uint64
	at     int64
}

// source is what a client knows of one replica.
type source struct {
	life     uint64 // by which the replica tells this process from others; at least Holder.life
	begun    uint64 // Holder.number when that life began
	answered bool   // the replica has accepted that life

	number uint64 // of its latest lease; 0: none
	at     int64  // when the client asked for that
	letGo  uint64 // leases up to this number do not count

	table     uint64 // its name; 0: unknown
	applied   uint64 // the number of the last recall that the ledger has
	announced uint64 // the highest such number in a reply
	reset     uint64 // Holder.news after its last recall of everything
	trimmed   int64  // until then it wants to set no new watch
	// recalled is Holder.news after the last recall of an object, by the object's low bits. Objects
	// that share a place only lose a watch more often than they must.
	recalled [recalledKept]uint64
}

func (s *source) inForce(now, term int64) bool { return s.number > 0 && now < s.at+term }

const (
	// sentKept is the number of questions whose answers still count.
	sentKept = 8
	// questions is how often a client asks within a term.
	questions = 4
	// recalledKept is large beside the recalls that overtake one result.
	recalledKept = 512
)

// NewHolder makes the Holder of a client of n replicas. It asks for nothing before Start.
func NewHolder(self wire.ClientID, n int, term int64) *Holder {
	h := &Holder{self: self, term: term}
	h.Init(Place{})
	h.Enter(n)
	return h
}

// Start sets the smallest number of the requests that the client will make.
func (h *Holder) Start(life uint64) {
	h.life = life
	for i := range h.sources {
		h.sources[i].life = life
	}
}

// Restart makes the client a new process to one replica, without a lease or watches (rule 9). life is
// as for Start. The result frees that replica of the lease that the client no longer uses.
func (h *Holder) Restart(at wire.ReplicaID, life uint64) *wire.Follow {
	s := &h.sources[at]
	letGo := &wire.Follow{Client: h.self, Life: s.life, LetGo: h.number}
	*s = source{life: life, begun: h.number}
	h.recallAll(s)
	return letGo
}

// Ignored reports whether a replica has answered none of many requests. It may know a process with a
// higher life, whose clock was ahead of this one's.
func (h *Holder) Ignored(by wire.ReplicaID) bool {
	s := &h.sources[by]
	return !s.answered && h.number-s.begun >= sentKept
}

// Life returns the argument of Start, or 0.
func (h *Holder) Life() uint64 { return h.life }

// Enter drops all leases and watches, for a new group of n replicas.
func (h *Holder) Enter(n int) {
	h.f, h.sources = (n-1)/3, make([]source, n)
	for i := range h.sources {
		h.recallAll(&h.sources[i])
	}
	h.Start(h.life)
	h.number, h.sent = 0, [sentKept]question{}
}

// Ask returns the number of the lease that is due from all replicas; 0 if none is.
func (h *Holder) Ask(now int64) (number uint64) {
	askedLately := h.number > 0 && now-h.sent[h.number%sentKept].at < h.term/questions
	awaited := h.wanted && h.Granted(h.number)
	if askedLately && !awaited {
		return 0
	}
	h.number++
	h.wanted, h.recalling = false, 0
	h.sent[h.number%sentKept] = question{h.number, now}
	return h.number
}

// Renewal returns the request for a lease from a replica. It also acknowledges that
// replica's recalls; with number 0, it only does that.
func (h *Holder) Renewal(to wire.ReplicaID, number uint64) *wire.Renew {
	s := &h.sources[to]
	return &wire.Renew{
		Client: h.self, Life: s.life, Number: number, Table: s.table, Applied: s.applied,
		Hits: h.Hits.Load(), Misses: h.Misses.Load(),
	}
}

// Hear handles a PROMISE, a LEASE or a TRIM, or a REPLY before that counts. It returns the answer to the
// sender; nil if there is none.
func (h *Holder) Hear(m wire.Message, now int64) wire.Message {
	switch m := m.(type) {
	case *wire.Promise:
		return h.promised(m, now)
	case *wire.Lease:
		return h.granted(m, now)
	case *wire.Trim:
		return h.trim(m, now)
	case *wire.Reply:
		return h.replied(m, now)
	}
	return nil
}

func (h *Holder) promised(m *wire.Promise, now int64) wire.Message {
	s := &h.sources[m.Replica]
	if m.Life != s.life {
		return nil
	}
	s.answered = true
	if m.Recall {
		return h.LetGo(m.Replica, m.Number, now)
	}
	return nil
}

func (h *Holder) granted(m *wire.Lease, now int64) wire.Message {
	s := &h.sources[m.Replica]
	if m.Life != s.life {
		return nil
	}
	s.answered = true
	if m.Table != s.table { // rule 6
		s.table, s.applied, s.announced = m.Table, m.Recalls, 0
		s.number = 0
		h.recallAll(s)
	}
	h.apply(m, now)
	if m.Number == 0 {
		h.recalling |= 1 << m.Replica
		return h.Renewal(m.Replica, 0)
	}
	h.take(s, m.Number)
	return nil
}

// take makes a lease a replica's latest, unless it is out of date.
func (h *Holder) take(s *source, number uint64) {
	if asked := h.sent[number%sentKept]; asked.number == number && number > s.letGo && number > s.number {
		s.number, s.at = number, asked.at
	}
}

// replied takes the recalls that a reply announces (rule 4).
func (h *Holder) replied(r *wire.Reply, now int64) wire.Message {
	if s := &h.sources[r.Replica]; r.Table == s.table {
		s.announced = max(s.announced, r.Recalls)
	}
	if r.Recall == 0 {
		return nil
	}
	return h.LetGo(r.Replica, r.Recall, now)
}

// LetGo ends a replica's leases up to a number, and returns the FOLLOW that says so.
func (h *Holder) LetGo(from wire.ReplicaID, number uint64, now int64) wire.Message {
	if number > h.number {
		return nil // of an earlier process
	}
	s := &h.sources[from]
	held := h.Leased(now)
	s.letGo = max(s.letGo, number)
	if s.number <= s.letGo {
		s.number = 0
	}
	if held && !h.Leased(now) {
		h.recalls++
	}
	return &wire.Follow{Client: h.self, Life: s.life, LetGo: s.letGo}
}

// Leased reports whether 2f+1 leases are in force.
func (h *Holder) Leased(now int64) bool {
	count := 0
	for i := range h.sources {
		if h.sources[i].inForce(now, h.term) {
			count++
		}
	}
	return count > 2*h.f
}

// Recalls counts the times when others' changes have ended the use of the cache, or of objects in it.
func (h *Holder) Recalls() uint64 { return h.recalls }
