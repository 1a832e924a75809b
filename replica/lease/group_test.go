package lease

import (
	"testing"

	"bfsd/replica/wire"
)

const (
	term = int64(1000)
	me   = wire.ClientID(100)
	peer = wire.ClientID(101)

	all = uint64(0b1111) // the set of four replicas
)

// from sets the sender of a Grantor's message, as the driver does.
func from(id wire.ReplicaID, m wire.Message) wire.Sent {
	switch m := m.(type) {
	case *wire.Promise:
		m.Replica = id
	case *wire.Trim:
		m.Replica = id
	case *wire.Lease:
		m.Replica = id
	}
	return m.(wire.Sent)
}

// hear gives a Grantor a client's message.
func hear(g *Grantor, m wire.Message, now int64) {
	switch m := m.(type) {
	case *wire.Follow:
		g.Follow(m, now)
	case *wire.Renew:
		g.Renew(m, now)
	case *wire.Unwatch:
		g.Unwatch(m)
	}
}

// group is four Grantors and the Holder of client me. Leases and recalls arrive at once, and replies
// when the test says so.
type group struct {
	t        *testing.T
	now      int64
	seq      wire.Seq
	number   uint64 // of the last request
	names    uint64 // of tables, so far
	grantors [4]*Grantor
	holder   *Holder

	deaf    bool        // leases and recalls wait in pending
	pending []wire.Sent // in order
	left    int         // replies to peer that have left
}

// newGroup returns a group in which the client has all four leases.
func newGroup(t *testing.T) *group {
	g := &group{t: t, now: 10 * term, seq: 1}
	for id := range wire.ReplicaID(4) {
		g.start(id)
		g.grantors[id].First(g.now)
	}
	g.startClient()
	return g
}

func (g *group) start(id wire.ReplicaID) {
	g.names++
	g.grantors[id] = NewGrantor(term, g.now, g.names, func(to wire.ClientID, m wire.Message) {
		if to == me {
			g.pending = append(g.pending, from(id, m))
		}
	})
}

func (g *group) startClient() {
	g.holder = NewHolder(me, 4, term)
	g.number++
	g.holder.Start(g.number)
	g.renew() // the trial
	g.renew()
}

// deliver passes on the pending messages, and the client's answers.
func (g *group) deliver() {
	for !g.deaf && len(g.pending) > 0 {
		m := g.pending[0]
		g.pending = g.pending[1:]
		g.tell(m.Sender(), g.holder.Hear(m, g.now))
	}
}

func (g *group) tell(to wire.ReplicaID, m wire.Message) {
	hear(g.grantors[to], m, g.now)
	g.grantors[to].Released(g.now, g.leave)
}

func (g *group) leave(r *wire.Reply) {
	if r.Client == peer {
		g.left++
	}
}

// renew waits until the next leases are due, and asks for them.
func (g *group) renew() {
	g.pass(term / questions)
	number := g.holder.Ask(g.now)
	for id := range wire.ReplicaID(4) {
		g.tell(id, g.holder.Renewal(id, number))
	}
	g.deliver()
}

func (g *group) pass(time int64) {
	for end := g.now + time; g.now < end; {
		g.now += term / 50
		for _, grantor := range g.grantors {
			grantor.Tick(g.now)
			grantor.Released(g.now, g.leave)
		}
	}
}

// call is a request with the replies that the replicas have prepared.
type call struct {
	request *wire.Request
	watch   *Watch
	result  Result
	replies [4]*wire.Reply
}

func (g *group) call(by wire.ClientID, result Result) *call {
	g.number++
	request := &wire.Request{Client: by, Slot: wire.Slot(g.number), Number: g.number}
	return &call{request: request, watch: g.holder.Expect(), result: result}
}

func (g *group) reply(c *call, id wire.ReplicaID) {
	q := c.request
	r := &wire.Reply{Client: q.Client, Slot: q.Slot, Number: q.Number, Replica: id, Seq: c.result.At.Seq, ReadOnly: !c.result.Ordered}
	c.replies[id] = r
	if g.grantors[id].Reply(r, g.now) {
		g.leave(r)
	}
}

// read has all replicas run a read whose result brings objects for the cache.
func (g *group) read(by wire.ClientID, shown ...Object) *call {
	c := g.call(by, Result{At: After(g.seq)})
	for id := range wire.ReplicaID(4) {
		if grantor := g.grantors[id]; grantor.Watches(by, g.now) {
			grantor.Read(c.request, c.result.Digest, shown, grantor.Moment())
		}
		g.reply(c, id)
	}
	return c
}

// order has all replicas execute an operation.
func (g *group) order(by wire.ClientID, e Effects) *call {
	g.seq++
	c := g.call(by, Result{Ordered: true, At: Place{Seq: g.seq}, Effects: description})
	for id := range wire.ReplicaID(4) {
		g.execute(c, id, e)
	}
	g.deliver()
	return c
}

var description = []byte("effects")

func (g *group) execute(c *call, id wire.ReplicaID, e Effects) {
	e.Description = description
	g.grantors[id].Executed(c.request, 0, g.now, e)
	g.grantors[id].Flush(g.now)
	g.reply(c, id)
}

func (g *group) change(by wire.ClientID, objects ...Object) *call {
	return g.order(by, Effects{Extent: Objects, Changed: objects})
}

// creation is a change that makes a file in a directory.
func creation(directory, file Object) Effects {
	return Effects{Extent: Objects, Changed: []Object{directory, file}, Made: 1}
}

// arrive gives the client a call's replies from a set of replicas.
func (g *group) arrive(c *call, set uint64) {
	for id, r := range c.replies {
		if set>>id&1 != 0 {
			g.tell(r.Replica, g.holder.Hear(r, g.now))
			c.watch.Count(r, &c.result)
		}
	}
}

// take puts objects into the cache, with the replies from a set of replicas.
func (g *group) take(c *call, set uint64, objects ...Object) {
	g.arrive(c, set)
	for _, o := range objects {
		if c.result.Ordered {
			g.holder.Changed(o, c.result.At, c.watch, g.now)
		} else {
			g.holder.Learn(o, c.result.At, c.watch, g.now)
		}
	}
}

func (g *group) learn(objects ...Object) { g.take(g.read(me, objects...), all, objects...) }

// counts checks which replicas count for an object, and that only a quorum makes it fresh.
func (g *group) counts(when string, o Object, want uint64) {
	g.t.Helper()
	got, _ := g.holder.Counting(o, g.now)
	if got != want {
		g.t.Errorf("%s: the replicas %04b count for object %d, want %04b", when, got, o, want)
	}
	missing := all &^ want
	quorum := missing&(missing-1) == 0
	if fresh := g.holder.Use(o, g.now) == Fresh; fresh != quorum {
		g.t.Errorf("%s: object %d is fresh: %t, with the replicas %04b", when, o, fresh, want)
	}
}

// shown checks how many replies to peer have left since the last such check.
func (g *group) shown(when string, want int) {
	g.t.Helper()
	if g.left != want {
		g.t.Errorf("%s: %d replies to the other client have left, want %d", when, g.left, want)
	}
	g.left = 0
}
