package lease

import (
	"math/bits"
	"math/rand/v2"
	"slices"
	"testing"

	"bfsd/internal/test/tier"
	"bfsd/replica/wire"
)

// model runs four Grantors and the Holder of client me, while that client and peer read and change a
// few objects. Messages are lost, late and repeated. Replicas lag, roll back, fetch states and restart;
// one may be faulty. Each batch has one change.
type model struct {
	t      *testing.T
	seed   uint64
	rng    *rand.Rand
	now    int64
	events []modelEvent // the next one is last

	log      []modelChange // batch i is at i-1
	replicas [4]modelReplica
	faulty   wire.ReplicaID // 4: none
	names    uint64

	holder   *Holder
	number   uint64
	changing [2]*modelCall       // by slot; nil: none is in flight
	cached   map[Object]wire.Seq // the last change that the cache has
	known    wire.Seq            // the last state that a client has accepted
	deaf     int64               // until then leases and recalls do not reach the client
	idle     int64               // until then the client does nothing
	hits     int
}

const modelObjects = 4

type modelEvent struct {
	at int64
	do func()
}

type modelChange struct {
	call    *modelCall
	effects Effects
}

type modelReplica struct {
	grantor  *Grantor
	executed wire.Seq
	floor    wire.Seq // the last batch that it has ever executed
	shown    wire.Seq // by replies that have left for peer, or reached me
	resets   int      // counts the events that discard its running reads
	calls    map[*wire.Reply]*modelCall
}

type modelCall struct {
	request *wire.Request
	objects []Object
	plain   bool
	seq     wire.Seq // of a change
	runs    [4]int   // of a read, by replica
	watch   *Watch
	replies []*wire.Reply
	result  *Result // nil: none yet
}

func newModel(t *testing.T, seed uint64) *model {
	m := &model{t: t, seed: seed, rng: rand.New(rand.NewPCG(seed, 1)), holder: NewHolder(me, 4, term), cached: map[Object]wire.Seq{}}
	m.faulty = wire.ReplicaID(min(4, m.rng.IntN(8)))
	m.holder.Start(1)
	for id := range wire.ReplicaID(4) {
		m.start(id)
		m.replicas[id].grantor.First(m.now)
	}
	return m
}

func (m *model) oneIn(n int) bool { return m.rng.IntN(n) == 0 }

// clientNow is the client's clock, which is almost a tenth slower than the replicas'.
func (m *model) clientNow() int64 { return m.now * 92 / 100 }

func (m *model) after(delay int64, do func()) {
	e := modelEvent{m.now + delay, do}
	i, _ := slices.BinarySearchFunc(m.events, e, func(a, b modelEvent) int { return int(b.at - a.at) })
	m.events = slices.Insert(m.events, i, e)
}

// send delivers a message soon, late, twice or not at all.
func (m *model) send(arrive func()) {
	switch m.rng.IntN(40) {
	case 0:
		return
	case 1:
		m.after(m.rng.Int64N(2*term), arrive)
		return
	case 2:
		m.after(m.rng.Int64N(2*term), arrive)
	case 3, 4:
		m.after(m.rng.Int64N(term/10), arrive)
		return
	}
	m.after(m.rng.Int64N(term/250), arrive)
}

// start begins a replica's process.
func (m *model) start(id wire.ReplicaID) {
	m.names++
	r := &m.replicas[id]
	r.calls = map[*wire.Reply]*modelCall{}
	r.grantor = NewGrantor(term, m.now, m.names, func(_ wire.ClientID, sent wire.Message) {
		if l, ok := sent.(*wire.Lease); ok && id == m.faulty {
			l.Recalls, l.Objects = 0, nil
		}
		if m.now >= m.deaf {
			m.send(func() { m.tell(id, m.holder.Hear(from(id, sent), m.clientNow())) })
		}
	})
	r.grantor.Replaced(m.now)
}

// tell sends the client's FOLLOW or RENEW. A replica that is behind gives no lease.
func (m *model) tell(id wire.ReplicaID, sent wire.Message) {
	if sent == nil {
		return
	}
	m.send(func() {
		r, heard := &m.replicas[id], sent
		if renew, ok := sent.(*wire.Renew); ok && r.executed < r.floor {
			only := *renew
			only.Number = 0
			heard = &only
		}
		hear(r.grantor, heard, m.now)
		r.grantor.Released(m.now, m.leave)
	})
}

// version returns the last change of an object up to a batch.
func (m *model) version(o Object, upTo wire.Seq) wire.Seq {
	for upTo > 0 && !slices.Contains(m.log[upTo-1].effects.Changed, o) {
		upTo--
	}
	return upTo
}

func (m *model) newCall(by wire.ClientID, slot wire.Slot) *modelCall {
	m.number++
	request := &wire.Request{Client: by, Slot: slot, Number: m.number}
	return &modelCall{request: request, objects: []Object{m.rng.Uint64N(modelObjects)}, watch: m.holder.Expect()}
}

// change orders a change of one object or of two, of which the second may be new.
func (m *model) change(by wire.ClientID, slot wire.Slot) *modelCall {
	c := m.newCall(by, slot)
	made := 0
	if m.oneIn(2) {
		c.objects, made = append(c.objects, (c.objects[0]+1)%modelObjects), m.rng.IntN(2)
	}
	m.log = append(m.log, modelChange{c, Effects{Extent: Objects, Description: description, Changed: c.objects, Made: made}})
	c.seq = wire.Seq(len(m.log))
	return c
}

func (m *model) execute(id wire.ReplicaID) {
	r := &m.replicas[id]
	if int(r.executed) == len(m.log) {
		return
	}
	next := m.log[r.executed]
	r.executed++
	next.effects.Behind = r.executed <= r.floor
	r.floor = max(r.floor, r.executed)
	r.grantor.Executed(next.call.request, 0, m.now, next.effects)
	r.grantor.Flush(m.now)
	m.reply(id, next.call, &wire.Reply{Seq: r.executed})
}

// read runs a read at a replica, at once or on a fork. An object has one of two values, so a result
// can be the same after a change.
func (m *model) read(id wire.ReplicaID, c *modelCall) {
	r := &m.replicas[id]
	if r.executed < r.floor {
		return
	}
	reply := &wire.Reply{ReadOnly: true, Seq: r.executed, Digest: wire.Digest{byte(m.version(c.objects[0], r.executed) % 2)}}
	c.runs[id]++
	forked, resets, run := r.grantor.Moment(), r.resets, c.runs[id]
	finish := func() {
		if r.resets != resets {
			return
		}
		if !c.plain && r.grantor.Watches(c.request.Client, m.now) {
			r.grantor.Read(c.request, reply.Digest, c.objects, forked)
		}
		if run == c.runs[id] { // as the core does: see Grantor.Read
			m.reply(id, c, reply)
		}
	}
	if m.oneIn(5) {
		m.after(m.rng.Int64N(term/4), finish)
	} else {
		finish()
	}
}

func (m *model) reply(id wire.ReplicaID, c *modelCall, reply *wire.Reply) {
	r := &m.replicas[id]
	reply.Client, reply.Slot, reply.Number, reply.Replica = c.request.Client, c.request.Slot, c.request.Number, id
	r.calls[reply] = c
	if r.grantor.Reply(reply, m.now) || id == m.faulty {
		m.leave(reply)
	}
}

func (m *model) leave(reply *wire.Reply) {
	r := &m.replicas[reply.Replica]
	c := r.calls[reply]
	if reply.Replica == m.faulty {
		reply.Watching, reply.Recall = wire.Watching{Watched: true}, 0
	}
	if reply.Client == peer {
		r.shown = max(r.shown, reply.Seq)
	}
	m.send(func() {
		if reply.Client == me {
			r.shown = max(r.shown, reply.Seq)
			m.tell(reply.Replica, m.holder.Hear(reply, m.clientNow()))
		}
		m.count(c, reply)
	})
}

// count adds a reply to its call, which ends with three from one state.
func (m *model) count(c *modelCall, reply *wire.Reply) {
	if c.result != nil {
		c.watch.Count(reply, c.result)
		return
	}
	c.replies = append(slices.DeleteFunc(c.replies, func(r *wire.Reply) bool { return r.Replica == reply.Replica }), reply)
	quorum := slices.DeleteFunc(slices.Clone(c.replies), func(r *wire.Reply) bool { return r.Seq != reply.Seq })
	if len(quorum) < 3 {
		return
	}
	m.known = max(m.known, reply.Seq)
	c.result = &Result{Digest: reply.Digest, Ordered: !reply.ReadOnly, At: After(reply.Seq)}
	if c.result.Ordered {
		c.result.At, c.result.Effects = Agreed(quorum, 1)
	}
	for _, r := range c.replies {
		c.watch.Count(r, c.result)
	}
	if reply.Client == me {
		m.take(c)
	}
}

// take puts a result into the cache.
func (m *model) take(c *modelCall) {
	at, now := c.result.At, m.clientNow()
	if !c.result.Ordered {
		o := c.objects[0]
		var take bool
		if c.plain {
			take = m.holder.LearnPart(o, at)
		} else {
			take, _ = m.holder.Learn(o, at, c.watch, now)
		}
		if take {
			m.cached[o] = m.version(o, at.Seq)
		}
		return
	}
	m.changing[c.request.Slot] = nil
	if m.holder.Done(c.request.Slot, c.objects, at, c.result.Effects != nil) {
		return
	}
	for _, o := range c.objects {
		switch m.holder.Changed(o, at, c.watch, now) {
		case Apply:
			m.cached[o] = at.Seq
		case Missed:
			m.holder.Void(o)
		case Ignore:
		}
	}
}

// check tests that no answer from the cache would be stale, and the step of the proof before that: no
// correct replica that counts for an object has shown a later change of peer.
func (m *model) check() {
	for o := range Object(modelObjects) {
		counting, since := m.holder.Counting(o, m.clientNow())
		if counting == 0 {
			continue
		}
		if bits.OnesCount64(counting) >= 3 && !m.holder.Changing(o) {
			m.hits++
			if want := m.version(o, m.known); m.cached[o] < want {
				m.t.Fatalf("seed %d at %d: the cache has change %d of object %d, but a client knows of %d", m.seed, m.now, m.cached[o], o, want)
			}
		}
		for _, later := range m.log[since.Seq:] {
			if later.call.request.Client == me || !slices.Contains(later.effects.Changed, o) {
				continue
			}
			for id := range wire.ReplicaID(4) {
				if id != m.faulty && counting>>id&1 != 0 && m.replicas[id].shown >= later.call.seq {
					m.t.Fatalf("seed %d at %d: r%d counts for object %d from batch %d, but has shown change %d", m.seed, m.now, id, o, since.Seq, later.call.seq)
				}
			}
			break
		}
	}
}

func (m *model) askAll(c *modelCall) {
	for id := range wire.ReplicaID(4) {
		m.send(func() { m.read(id, c) })
	}
}

// work lets the clients do something.
func (m *model) work() {
	switch m.rng.IntN(30) {
	case 0:
		m.change(peer, 0)
	case 1, 2:
		m.askAll(m.newCall(peer, 0))
	}
	if m.now < m.idle {
		return
	}
	if number := m.holder.Ask(m.clientNow()); number > 0 {
		for id := range wire.ReplicaID(4) {
			m.tell(id, m.holder.Renewal(id, number))
		}
	}
	slot := wire.Slot(m.rng.IntN(len(m.changing)))
	switch c := m.changing[slot]; {
	case m.oneIn(5):
		c = m.newCall(me, 2+wire.Slot(m.number%8))
		c.plain = m.oneIn(4)
		m.askAll(c)
	case m.oneIn(30):
		m.holder.Drop(m.rng.Uint64N(modelObjects))
	case c == nil && m.oneIn(20):
		m.changing[slot] = m.change(me, slot)
		m.holder.Begin(m.changing[slot].objects)
	case c != nil && m.oneIn(10): // it asks again
		for id := range wire.ReplicaID(4) {
			if m.replicas[id].executed >= c.seq {
				m.reply(id, c, &wire.Reply{Seq: c.seq})
			}
		}
	}
}

// disturb may begin a fault.
func (m *model) disturb() {
	id := wire.ReplicaID(m.rng.IntN(4))
	r := &m.replicas[id]
	back := r.executed - min(r.executed, wire.Seq(m.rng.IntN(6)))
	switch fault := m.rng.IntN(1000); {
	case fault < 2:
		r.executed, r.resets = back, r.resets+1
		m.start(id)
	case fault < 4:
		m.deaf = m.now + m.rng.Int64N(2*term)
	case fault < 6:
		m.idle = m.now + m.rng.Int64N(3*term)
	case fault < 30 && int(r.executed) < len(m.log): // a transfer
		r.executed, r.resets = wire.Seq(len(m.log)), r.resets+1
		r.floor = r.executed
		r.grantor.Replaced(m.now)
		r.grantor.Flush(m.now)
	case fault > 900 && fault <= 970 && r.grantor.clients[me] != nil: // a TRIM is safe at any time
		c := r.grantor.clients[me]
		r.grantor.send(me, &wire.Trim{Life: c.life, Table: r.grantor.name, Version: c.version, Object: c.last})
	case fault > 970: // a rollback
		r.executed, r.resets = back, r.resets+1
	}
}

func (m *model) run(steps int) {
	for range steps {
		end := m.now + 1 + m.rng.Int64N(term/50)
		for last := len(m.events) - 1; last >= 0 && m.events[last].at <= end; last = len(m.events) - 1 {
			e := m.events[last]
			m.now, m.events = e.at, m.events[:last]
			e.do()
			m.check()
		}
		m.now = end
		m.disturb()
		for id := range wire.ReplicaID(4) {
			if m.oneIn(3) {
				m.execute(id)
			}
			m.replicas[id].grantor.Tick(m.now)
			m.replicas[id].grantor.Released(m.now, m.leave)
		}
		m.work()
		m.check()
	}
}

func TestACacheIsNeverBehindWhatOthersKnow(t *testing.T) {
	tier.Slow(t)
	seeds, hits := tier.Stretch(tier.Pick[uint64](100, 1000), 10_000), 0
	for seed := range seeds {
		m := newModel(t, seed)
		m.run(800)
		hits += m.hits
	}
	t.Logf("an object was fresh at %d checks", hits)
	if hits < 200*int(seeds) {
		t.Errorf("in %d seeds an object was fresh at only %d checks", seeds, hits)
	}
}
