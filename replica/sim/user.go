package sim

import (
	"context"
	"errors"
	"iter"
	"log/slog"
	"math/rand/v2"
	"slices"

	"bfsd/internal/base/chain"
	"bfsd/replica/client"
	"bfsd/replica/epoch"
	"bfsd/replica/internal/invariant"
	"bfsd/replica/wire"
)

// user is a correct client with its programs. The client is that of the gateways (package client). Its calls run as
// coroutines, one at a time, so a seed repeats them.
type user struct {
	w        *world
	id       wire.ClientID
	keys     *keys
	rng      *rand.Rand
	sessions []*session
	slots    []*session // by the slot of the latest request
	served   bool       // all replicas know it
	carries  uint64     // the replicas through which it may send large requests
	own      *rand.Rand // draws what concerns processes

	chain    *epoch.Chain // durable; it leads to w
	asleep   bool         // it has no links
	promised uint64       // the replicas of w that have sent it a PROMISE or a LEASE

	booted   int64    // when the process started
	skew     int64    // of its clock
	used     []uint64 // by slot: its last request number
	calls    *client.Client
	lastLink *chain.Link  // of its last change; may be nil
	cache    *clientCache // nil: it asks the replicas for everything
	running  *session     // whose call runs at this moment
	moved    bool         // a call has done something
}

func newUser(w *world, id wire.ClientID, seed uint64) *user {
	u := &user{w: w, id: id, rng: stream(seed, streamClients+uint64(id)), slots: make([]*session, w.plan.slots), served: true}
	u.keys = w.clientKeys(id)
	u.chain = epoch.Begin(w.cluster)
	u.own = stream(seed, streamCaches+uint64(id))
	if w.plan.caching && w.scenario.Cached && u.own.IntN(4) > 0 {
		u.cache = &clientCache{u: u}
	}
	if w.plan.carrying {
		u.carries = ^uint64(0)
		if u.own.IntN(2) == 0 && w.plan.siege == nil {
			u.carries = u.own.Uint64()
		}
	}
	for i := range w.plan.slots {
		s := &session{u: u, index: i, goal: w.plan.goal}
		s.workload = w.scenario.Workload(u.rng, id, wire.Slot(i))
		u.sessions = append(u.sessions, s)
		w.after(u.rng.Int64N(10*millisecond), s.begin)
	}
	u.boot()
	return u
}

// boot starts a process.
func (u *user) boot() {
	u.booted, u.used = u.w.now, make([]uint64, u.w.plan.slots)
	p := &u.w.plan
	cfg := client.Config{
		ID: u.id, N: p.n, Keys: u.keys, Send: u.send, Time: &userTime{u}, Draw: u.rng.Float64, Log: silence,
		Slots: p.slots, LargeRequest: p.core.InlineBytes, NoReadOnly: p.core.NoReadOnly, NoDigestReplies: p.core.NoDigestReplies,
		RequestTimeout: duration(p.requestTimeout), ViewChangeTimeout: duration(p.core.ViewChangeTimeout), Term: duration(p.term),
		Connected: func(r wire.Principal) bool { return !p.linked || u.w.nodes[r.ID].up },
	}
	if p.carrying {
		cfg.Carries = func(r wire.Principal) bool { return u.carries>>r.ID&1 != 0 }
	}
	if u.cache != nil {
		u.cache.configure(&cfg)
	}
	c, err := client.New(cfg)
	if err != nil {
		u.w.fail("client %d does not start: %v", u.id, err)
		return
	}
	u.calls = c
	if u.cache != nil {
		u.cache.attach(c)
	}
}

var silence = slog.New(slog.DiscardHandler)

// end ends the process. Operations in flight get no result, but may still execute.
func (u *user) end() {
	for _, s := range u.sessions {
		s.abandon()
	}
	u.calls.Close()
}

// restart ends the process and starts another one with its key.
func (u *user) restart() {
	u.w.tracef("c%d restarts", u.id)
	u.w.stats.Restarts++
	busy := slices.DeleteFunc(slices.Clone(u.sessions), func(s *session) bool { return !s.open })
	u.end()
	u.skew = 0
	if u.own.IntN(3) == 0 && !u.w.plan.core.NoReadOnly { // or it could not ask for its last number
		u.skew = -u.own.Int64N(10 * second)
	}
	u.boot()
	for _, s := range busy {
		u.w.after(u.rng.Int64N(10*millisecond), s.begin)
	}
}

// send takes a frame of the client.
func (u *user) send(to wire.Principal, frame []byte) bool {
	u.moved = true
	if s := u.running; s != nil {
		s.sends(to, frame)
	}
	if !u.asleep {
		u.w.net.send(u.keys.self, to, frame, 0)
	}
	return true
}

func (u *user) arrive(from wire.Principal, frame []byte) {
	if u.w.out != nil {
		u.w.tracef("%v → c%d %s", short(from), u.id, traced{frame})
	}
	u.noteReply(from, frame)
	u.calls.Receive(from, frame)
	u.w.check.cache(u)
	u.wake()
}

// noteReply keeps track of the replicas that have replied to each call.
func (u *user) noteReply(from wire.Principal, frame []byte) {
	if kind := wire.Kind(frame[0]); kind == wire.KindPromise || kind == wire.KindLease {
		u.promised |= 1 << from.ID
	}
	if wire.Kind(frame[0]) == wire.KindTrim {
		u.w.stats.cached[trimmedCache]++
	}
	if wire.Kind(frame[0]) != wire.KindReply {
		return
	}
	m, _ := wire.Decode(frame) // traitors send garbage
	if r, ok := m.(*wire.Reply); ok && int64(r.Slot) < int64(len(u.slots)) {
		if u.cache != nil && u.w.nodes[from.ID].trusted {
			u.cache.heard[from.ID].add(r)
		}
		if s := u.slots[r.Slot]; s != nil && s.number == r.Number {
			if s.answered |= 1 << from.ID; !r.ReadOnly {
				s.replied |= 1 << from.ID
			}
		}
	}
}

// lost tells the client that a replica has stopped.
func (u *user) lost(r wire.ReplicaID) {
	u.calls.Lost(r.Principal())
	u.wake()
}

// wake lets the calls go on, until all of them wait for another event.
func (u *user) wake() {
	for u.moved = true; u.moved; {
		u.moved = false
		for _, s := range u.sessions {
			if s.next != nil {
				s.resume()
			}
		}
	}
}

// session is a program that makes one call at a time.
type session struct {
	u        *user
	index    int
	workload Workload
	last     []byte // result
	done     int
	goal     int

	wished     []byte // the next operation, if it is not the workload's
	wishedRead bool

	open     bool // a call is in progress
	op       []byte
	isRead   bool
	at       int // the call's index in the history
	begun    int64
	number   uint64 // 0: nothing was sent yet
	frame    *byte  // the latest request
	seen     uint64 // the replicas to which the request was sent
	replied  uint64 // those whose replies to it have arrived, as an ordered request
	answered uint64 // the same, of any kind
	out      client.Outcome
	err      error
	next     func() (struct{}, bool) // continues the call until it waits
	yield    func(struct{}) bool
	stop     func()
	cancel   context.CancelFunc
	over     bool // the call must not wait any more
}

// stopAfter sets the goal to so many calls beside the one in progress.
func (s *session) stopAfter(calls int) {
	s.goal = s.done + calls
	if s.open {
		s.goal++
	}
}

// begin makes the next call, unless one is in progress or the goal is reached.
func (s *session) begin() {
	u, w := s.u, s.u.w
	if s.open || s.done >= s.goal {
		return
	}
	if w.plan.restarting && !w.calm && w.now > u.booted && u.own.IntN(50) == 0 { // two processes never start at the same nanosecond
		u.restart()
	}
	s.open, s.begun, s.number, s.seen = true, w.now, 0, 0
	if s.op, s.isRead = s.wished, s.wishedRead; s.op == nil {
		s.op, s.isRead = s.workload.Next(s.last)
	}
	s.wished = nil
	named, link, after := u.follow(s.op)
	s.op = u.pad(named)
	value, cached := s.consult()
	s.at = w.check.invoked(Operation{Client: u.id, Op: s.op, ReadOnly: s.isRead})
	if cached {
		s.finish(value, false)
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	s.cancel, s.over = cancel, false
	s.next, s.stop = iter.Pull(func(yield func(struct{}) bool) {
		s.yield = yield
		s.out, s.err = u.calls.Call(ctx, client.Operation{Op: s.op, Labels: u.labels(s.op), ReadOnly: s.isRead, Link: link, After: after})
	})
	u.wake()
}

// consult answers the operation from the client's cache, or prepares it for the replicas.
func (s *session) consult() (value []byte, cached bool) {
	f := s.u.cache
	if f == nil {
		return nil, false
	}
	value, cached = f.answer(s.op)
	switch {
	case !s.isRead:
		f.ledger.Begin(touches(s.op))
		return nil, false
	case cached:
		f.hit()
	default:
		s.op = f.ask(s.op)
	}
	return value, cached
}

// resume continues the call until it waits or ends.
func (s *session) resume() {
	s.u.running = s
	_, waits := s.next()
	s.u.running = nil
	if waits {
		return
	}
	s.next = nil
	s.cancel()
	s.u.moved = true
	if errors.Is(s.err, client.ErrOvertaken) {
		s.giveUp()
		return
	}
	if s.err != nil {
		s.u.w.fail("client %d: %q ends with %v", s.u.id, clip(s.op), s.err)
		return
	}
	s.u.w.check.counts(s.u, "replies", s.answered)
	if f := s.u.cache; f != nil {
		f.result(s)
		s.u.w.check.cache(s.u)
		s.u.w.check.described(s.at, s.out)
	}
	s.finish(s.out.Result, s.out.Ordered)
}

// giveUp ends the call without a result; it may have been executed.
func (s *session) giveUp() {
	s.u.w.tracef("c%d/%d #%d: %v", s.u.id, s.index, s.number, s.err)
	s.u.w.stats.Overtaken++
	s.u.w.check.overtaken(&s.u.w.check.history[s.at])
	if f := s.u.cache; f != nil && !s.isRead {
		f.ledger.Unclear(s.out.Slot, touches(s.op))
	}
	s.open = false
	s.done++
	s.u.w.after(0, s.begin)
}

// abandon ends the call with its process.
func (s *session) abandon() {
	if s.next != nil {
		s.cancel()
		s.over, s.u.running = true, s
		s.stop()
		s.next, s.u.running = nil, nil
	}
	s.open = false
}

// sends looks at a frame that the call sends.
func (s *session) sends(to wire.Principal, frame []byte) {
	if s.frame == &frame[0] { // the same as before
		s.seen |= 1 << to.ID
		return
	}
	m, err := wire.Decode(frame)
	if err != nil {
		s.u.w.fail("client %d sends garbage: %v", s.u.id, err)
		return
	}
	r, direct := m.(*wire.Request)
	if carried, ok := m.(*wire.Carry); ok {
		r = carried.Request()
	}
	if r == nil || r.AsksLastNumber() {
		return // a FOLLOW, or a question about earlier requests
	}
	if s.number != r.Number { // a read gets a new one if an earlier process's request has overtaken it
		if r.Number <= s.u.used[r.Slot] {
			s.u.w.broken(invariant.RequestNumbers, "client %d uses the number %d after %d", s.u.id, r.Number, s.u.used[r.Slot])
		}
		s.u.used[r.Slot] = r.Number
		s.number, s.seen, s.replied, s.answered = r.Number, 0, 0, 0
		s.u.slots[r.Slot] = s
		s.u.w.check.sent(s.at, r.Slot, r.Number)
	}
	if s.frame = &frame[0]; direct {
		s.seen |= 1 << to.ID
	}
}

// witnessed reports whether all replicas have got the request, so that they can judge the primary.
func (s *session) witnessed() bool { return s.seen == 1<<s.u.w.plan.n-1 }

// finish ends the call with its result.
func (s *session) finish(result []byte, ordered bool) {
	u, w := s.u, s.u.w
	s.open = false
	s.done++
	w.inTime(s)
	s.last = result
	w.tracef("c%d/%d #%d has its result %q after %d ms", u.id, s.index, s.number, clip(result), (w.now-s.begun)/millisecond)
	if ordered {
		w.check.stands(&w.check.history[s.at], s.replied)
	}
	w.check.accepted(s.at, result, ordered)
	if w.onResult != nil {
		w.onResult(u.id, s.isRead, w.now-s.begun)
	}
	pause := int64(0)
	if siege := w.plan.siege; siege != nil && siege.w != nil {
		siege.ended(s)
		pause = siege.rest(u.rng)
	} else if w.plan.rush == nil && u.rng.IntN(3) == 0 {
		pause = u.rng.Int64N(20 * millisecond)
	}
	w.after(pause, s.begin)
}
