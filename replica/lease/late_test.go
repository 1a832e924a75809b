package lease

import (
	"testing"

	"bfsd/internal/test/tier"
	"bfsd/replica/wire"
)

// crowd is one replica with faulty clients that watch the file which peer keeps writing. They pass
// their trials, and answer all other recalls late. Client me watches another object.
type crowd struct {
	grantor *Grantor
	now     int64
	late    int64
	members []member // me, then the faulty ones
}

type member struct {
	asked  uint64
	leased uint64 // the number of its last lease
	due    int64  // when it answers its recalls; 0: it has none
}

func (c *crowd) id(i int) wire.ClientID {
	if i == 0 {
		return me
	}
	return peer + wire.ClientID(i)
}

func (c *crowd) arrive(to wire.ClientID, m wire.Message) {
	one := &c.members[max(0, int(to)-int(peer))]
	var number uint64
	switch m := m.(type) {
	case *wire.Promise:
		if !m.Recall {
			number = m.Number
		}
	case *wire.Trim:
		return
	case *wire.Lease:
		number = m.Number
	}
	switch {
	case number > 0:
		one.leased = number
	case one.due != 0:
	case c.grantor.clients[to].awaited:
		one.due = c.now + c.late
	default:
		one.due = c.now
	}
}

// ask has a member ask for a lease, and reports whether it gets one.
func (c *crowd) ask(i int) bool {
	one := &c.members[i]
	one.asked++
	c.grantor.Renew(&wire.Renew{Client: c.id(i), Life: 1, Number: one.asked}, c.now)
	return one.leased == one.asked
}

func (c *crowd) watch(i int, o Object) {
	if c.grantor.Watches(c.id(i), c.now) {
		c.grantor.Read(&wire.Request{Client: c.id(i)}, wire.Digest{}, []Object{o}, c.grantor.Moment())
	}
}

// answer sends the answers that are due. The clients keep their leases.
func (c *crowd) answer() {
	for i := range c.members {
		one := &c.members[i]
		if one.due == 0 || c.now < one.due {
			continue
		}
		one.due = 0
		if known := c.grantor.clients[c.id(i)]; known.proven {
			c.grantor.Renew(&wire.Renew{Client: c.id(i), Life: 1, Table: 1, Applied: known.recalls}, c.now)
		} else {
			c.grantor.Follow(&wire.Follow{Client: c.id(i), Life: 1, LetGo: one.asked}, c.now)
		}
	}
}

// run returns for how long peer's replies were held back, and how often me was refused a lease. The
// faulty clients take turns, so that their delays add up.
func (c *crowd) run(length int64) (delayed int64, refused int) {
	const step = term / 50
	c.grantor = NewGrantor(term, 0, 1, c.arrive)
	c.grantor.First(0)
	c.now = step
	c.ask(0)
	c.answer()
	c.watch(0, other)
	left, turn := true, 0
	for ; c.now < length; c.now += step {
		if !c.ask(0) {
			refused++
		}
		c.answer()
		c.grantor.Tick(c.now)
		c.grantor.Released(c.now, func(*wire.Reply) { left = true })
		if left {
			turn = turn%(len(c.members)-1) + 1
			c.ask(turn)
			c.watch(turn, file)
			c.grantor.Executed(&wire.Request{Client: peer}, 0, c.now, Effects{Extent: Objects, Changed: []Object{file}})
			c.grantor.Flush(c.now)
			left = c.grantor.Reply(&wire.Reply{Client: peer}, c.now)
		}
		if !left {
			delayed += step
		}
	}
	return delayed, refused
}

// A client keeps its lease after a recall, and can watch the object again. That must not let it delay
// others for longer.
func TestLateClientsDelayOthersForAShareOfTheTime(t *testing.T) {
	tier.Slow(t)
	const length = 1000 * term
	for _, faulty := range []int{1, 20} {
		for _, late := range []int64{term / 50, term / 4, 2 * term} {
			c := &crowd{late: late, members: make([]member, 1+faulty)}
			delayed, refused := c.run(length)
			once := int64(faulty) * (kept(term) + term/50)
			if delayed < length/respite/2 || delayed > length/respite+once {
				t.Errorf("%d clients that are late by %d delay others for %d, want about %d and at most %d more",
					faulty, late, delayed, length/respite, once)
			}
			if refused > 0 {
				t.Errorf("beside %d clients that are late by %d, one that delays nobody was refused %d leases", faulty, late, refused)
			}
		}
	}
}

func TestAClientThatIgnoresItsTrialGetsNoLease(t *testing.T) {
	g := newGroup(t)
	g.pass(2 * term)
	g.deaf = true
	g.startClient()
	g.renew()
	g.read(me, file)
	g.change(peer, file)
	g.shown("a change of what it watches", 4)
}

// However many clients never answer a recall, nobody waits for them.
func TestManySilentClientsDelayNobody(t *testing.T) {
	l := newLender()
	for write := range 100 {
		for silent := range wire.ClientID(40) {
			r := &wire.Request{Client: peer + 2 + silent}
			l.leases(r.Client)
			l.Read(r, wire.Digest{}, []Object{file}, l.Moment())
		}
		l.Executed(&wire.Request{Client: peer + 1}, 0, l.now, Effects{Extent: Objects, Changed: []Object{file}})
		l.Flush(l.now)
		if !l.Reply(&wire.Reply{Client: peer + 1}, l.now) {
			t.Fatalf("the reply to write %d waits", write)
		}
		l.now += int64(Term / 10)
	}
}
