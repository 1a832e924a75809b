package lease

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"bfsd/replica/wire"
)

// changeSlowly has the other client change an object, whose recall takes a 25th of a term.
func (g *group) changeSlowly(o Object) {
	g.deaf = true
	g.change(peer, o)
	recalled := len(g.pending) > 0
	if recalled {
		g.pass(term / 25)
	}
	g.deaf = false
	g.deliver()
	if number := g.holder.Ask(g.now); recalled && number > 0 {
		for id := range wire.ReplicaID(4) {
			g.tell(id, g.holder.Renewal(id, number))
		}
		g.deliver()
	}
}

// The client has listed a directory, whose files another client now changes in any order.
func TestRule10_aClientGivesUpWhatOthersChangeAndKeepsTheRest(t *testing.T) {
	for _, evicted := range []bool{false, true} {
		g := newGroup(t)
		var objects []Object
		for i := range Object(2000) {
			objects = append(objects, other+1+i)
		}
		g.learn(other)
		g.pass(100 * term)
		g.renew()
		g.learn(file)
		g.learn(objects...)
		for i := 0; evicted && i < len(objects); i++ {
			g.holder.Drop(objects[i])
		}
		g.renew()
		for _, i := range rand.New(rand.NewPCG(1, 1)).Perm(len(objects)) {
			g.counts("an object in use", file, all)
			g.changeSlowly(objects[i])
			g.counts("an object that has changed", objects[i], 0)
			if t.Failed() {
				t.FailNow()
			}
		}
		g.counts("an object of earlier work", other, all)
		if counts := g.grantors[0].Counts(g.now); counts.Rests > 0 || counts.Recalls > 20 {
			t.Errorf("%d changes cost %d recalls and %d rests", len(objects), counts.Recalls, counts.Rests)
		}
		if g.holder.Debt(g.now) == 0 || g.read(me, directory).replies[0].Watched {
			t.Error("a client in debt gets new watches")
		}
		g.pass(restDebt * term)
		g.renew()
		g.learn(directory)
		g.counts("after the debt", directory, all)
	}
}

// trimOf returns the client's answer to a TRIM of replica 0.
func (g *group) trimOf(o Object, debt uint64) *wire.Unwatch {
	c := g.grantors[0].clients[me]
	trim := &wire.Trim{Life: c.life, Table: g.grantors[0].name, Version: c.version, Object: o, Debt: debt}
	return g.holder.Hear(trim, g.now).(*wire.Unwatch)
}

func TestRule10_aLateUnwatchEndsNoLaterWatch(t *testing.T) {
	g := newGroup(t)
	g.learn(file, other)
	overtaken := g.read(me, file)
	late := g.trimOf(other, 0)
	if !slices.Contains(late.Objects, file) {
		t.Fatalf("the client gives up %v", late.Objects)
	}
	g.counts("after the TRIM", file, 0b1110)
	g.holder.Void(file)
	g.take(overtaken, all, file)
	g.counts("with a result from before the TRIM", file, 0b1110)
	g.holder.Void(file)
	g.learn(file)
	g.tell(0, late)
	g.change(peer, file)
	g.counts("after a change", file, 0)
}

func TestRule10_aFaultyReplicaEndsOnlyItsOwnWatches(t *testing.T) {
	g := newGroup(t)
	objects := spaced(2000)
	g.learn(objects...)
	for _, debt := range []uint64{math.MaxInt64, math.MaxUint64} {
		answer := g.trimOf(objects[0], debt)
		if len(answer.Objects) > trimMin<<trimAhead || g.holder.Debt(g.now) != 0 {
			t.Errorf("the client gives up %d watches, and learns nothing for %d", len(answer.Objects), g.holder.Debt(g.now))
		}
	}
	g.counts("after the TRIMs", objects[1], 0b1110)
}

func TestAReplicasOwnStallIsNoClientsDebt(t *testing.T) {
	g := newGroup(t)
	g.learn(file, other)
	g.deaf = true
	g.change(peer, file)
	began := g.now
	g.now += term * 3 / 4
	for _, grantor := range g.grantors[1:] {
		grantor.Stalled(began, g.now)
	}
	g.deaf = false
	g.deliver()
	g.renew()
	g.counts("after the stall", other, 0b1110)
}
