package lease

import (
	"testing"

	"bfsd/replica/wire"
)

// The tests follow the numbered rules of README.md.

const (
	directory Object = iota + 1
	file
	other
)

func TestRule1_onlyWhatIsMeantForTheCacheIsWatched(t *testing.T) {
	for _, c := range []struct {
		name    string
		run     func(g *group) *call
		watched bool
	}{
		{"a read for the cache", func(g *group) *call { return g.read(me, file) }, true},
		{"the same, ordered", func(g *group) *call { return g.order(me, Effects{Shown: []Object{file}}) }, true},
		{"a plain read", func(g *group) *call { return g.read(me) }, false},
		{"the same, ordered", func(g *group) *call { return g.order(me, Effects{}) }, false},
		{"a change of a file that is not cached", func(g *group) *call { return g.change(me, file) }, false},
		{"a new file in a directory that is not cached", func(g *group) *call { return g.order(me, creation(directory, file)) }, false},
		{"a new file in a cached directory", func(g *group) *call {
			g.learn(directory)
			return g.order(me, creation(directory, file))
		}, true},
	} {
		g := newGroup(t)
		g.take(c.run(g), all, file)
		counting, shown := uint64(0), 4
		if c.watched {
			counting, shown = all, 0
		}
		g.counts(c.name, file, counting)
		g.deaf = true
		g.change(peer, file)
		g.shown(c.name, shown)
	}
}

// Replica 0 has shown the other client's write. A watch that begins before that write would rely on a
// recall that comes only when the replica executes it again.
func TestRule1_aReplicaThatIsBehindSetsNoWatch(t *testing.T) {
	g := newGroup(t)
	create := g.order(me, creation(directory, file))
	g.change(peer, file)
	g.shown("nobody watches the file", 4)
	g.read(me, directory) // a late one
	again := creation(directory, file)
	again.Behind = true
	g.execute(create, 0, again) // after a rollback
	g.take(create, all, file)
	g.counts("after the rollback", file, 0)
}

func TestRule1_aColdReadWatchesOnlyWhatIsAsInItsFork(t *testing.T) {
	remembered := len(history{}.objects)
	change := func(times int, o Object) func(g *group) {
		return func(g *group) {
			for range times {
				g.change(peer, o)
			}
		}
	}
	for _, c := range []struct {
		name      string
		meanwhile func(g *group)
		want      uint64
	}{
		{"nothing changes", func(*group) {}, all},
		{"another object changes", change(remembered, other), all},
		{"one of its objects changes", change(1, directory), 0},
		{"that change is forgotten", func(g *group) { change(1, file)(g); change(remembered, other)(g) }, 0},
		{"the state is new", func(g *group) { g.order(peer, Effects{Extent: Rules}); g.renew() }, 0},
	} {
		g := newGroup(t)
		g.change(peer, file) // before the fork
		forked, at := g.grantors[0].Moment(), After(g.seq)
		c.meanwhile(g)
		read := g.call(me, Result{At: at}) // so rule 7 does not hide a wrong watch
		for id := range wire.ReplicaID(4) {
			g.grantors[id].Read(read.request, read.result.Digest, []Object{file, directory}, forked)
			g.reply(read, id)
		}
		g.take(read, all, file)
		g.counts(c.name, file, c.want)
	}
}

func TestRule2_aReplicaCountsOnlyForTheResultThatItWatches(t *testing.T) {
	for _, c := range []struct {
		name    string
		ordered bool
		twist   func(r *wire.Reply)
		want    uint64
	}{
		{"an earlier state", false, func(r *wire.Reply) { r.Seq-- }, all},
		{"a later state", false, func(r *wire.Reply) { r.Seq++ }, 0b1110},
		{"no watch", false, func(r *wire.Reply) { r.Watched = false }, 0b1110},
		{"another result", false, func(r *wire.Reply) { r.Digest[0]++ }, 0b1110},
		{"an ordered reply to a read", false, func(r *wire.Reply) { r.ReadOnly = false }, 0b1110},
		{"the same change", true, func(*wire.Reply) {}, all},
		{"an earlier batch", true, func(r *wire.Reply) { r.Seq-- }, 0b1110},
		{"other effects", true, func(r *wire.Reply) { r.Effects = []byte("other") }, 0b1110},
	} {
		g := newGroup(t)
		call := g.read(me, directory, file)
		if c.ordered {
			call = g.order(me, creation(directory, file))
		}
		c.twist(call.replies[0])
		g.take(call, all, file)
		g.counts(c.name, file, c.want)
	}
}

// Replica 0 is faulty and quick, so it is in each quorum.
func TestRule2_lateRepliesCount(t *testing.T) {
	g := newGroup(t)
	read := g.read(me, file)
	read.replies[0].Watched = false
	g.take(read, 0b0111, file)
	g.counts("with the result", file, 0b0110)
	g.arrive(read, 0b1000)
	g.counts("with the last reply", file, 0b1110)
	g.pass(term)
	g.counts("without leases", file, 0)
}

// The client's change describes only a part of the object. The cache still lacks the other client's.
func TestRule2_anOwnChangeRevivesNoStaleObject(t *testing.T) {
	g := newGroup(t)
	g.learn(file)
	g.change(peer, file)
	g.read(me, file) // its result is lost
	change := g.change(me, file)
	if !change.replies[0].Watched {
		t.Fatal("the replicas do not watch the file again")
	}
	g.take(change, all, file)
	g.counts("after the own change", file, 0)
}

func TestRule3_aChangeWaitsForTheRecallOfItsObjects(t *testing.T) {
	g := newGroup(t)
	g.learn(file, other)
	g.take(g.change(me, file), all, file)
	g.counts("after an own change", file, all)
	g.deaf = true
	g.change(peer, directory)
	g.shown("a change of an object that is not watched", 4)
	g.change(peer, file)
	g.read(peer)
	g.shown("before the recall arrives", 0)

	g.deaf = false
	recalls := g.pending
	g.pending = recalls[:1]
	g.deliver()
	g.shown("after one replica's recall", 2)
	g.counts("after one replica's recall", file, 0b1110)
	g.pending = recalls[1:]
	g.deliver()
	g.shown("after all recalls", 6)
	g.counts("after all recalls", file, 0)
	g.counts("the rest of the cache", other, all)

	g.deaf = true
	g.change(peer, file)
	g.shown("the watch has ended", 4)
}

func TestRule3_aSilentClientDelaysOthersForOneLease(t *testing.T) {
	g := newGroup(t)
	g.learn(file)
	g.deaf = true
	g.change(peer, file)
	for range questions {
		g.renew() // it asks, but hears nothing
	}
	g.counts("after the client's term", file, 0)
	g.shown("after the client's term", 0)
	g.pass(term / 10)
	g.shown("after the replicas' term", 4)
}

func TestRule3_aPartialAcknowledgementReleasesNothing(t *testing.T) {
	g := newGroup(t)
	g.learn(file, other)
	g.deaf = true
	g.change(peer, file)
	first := g.pending
	g.change(peer, other)
	g.deaf, g.pending = false, first
	g.deliver()
	g.shown("with one of two recalls", 0)
	g.pass(term / 10) // the replicas repeat the lost one
	g.deliver()
	g.shown("with both", 8)
}

func TestRule4_aReplyAnnouncesTheRecallsThatItOvertakes(t *testing.T) {
	g := newGroup(t)
	g.learn(file, other)
	g.deaf = true
	g.change(peer, file)
	g.arrive(g.read(me), all)
	g.counts("after a reply that shows the change", file, 0)
	g.counts("while the client does not know what is recalled", other, 0)
	g.deaf = false
	g.deliver()
	g.counts("after the recall", file, 0)
	g.counts("after the recall", other, all)
	if r := g.read(me).replies[0]; r.Watching != (wire.Watching{}) {
		t.Errorf("a reply announces acknowledged recalls: %+v", r.Watching)
	}
}

func TestRule5_anIdleClientDelaysNobodyAndKeepsItsCache(t *testing.T) {
	g := newGroup(t)
	g.learn(file, other)
	g.pass(100 * term)
	g.deaf = true
	g.change(peer, file)
	g.shown("while the client has no lease", 4)
	g.deaf = false
	g.renew()
	g.counts("with the next lease", file, 0)
	g.counts("with the next lease", other, all)
}

func TestRule6_aRestartedReplicaCountsForNothing(t *testing.T) {
	g := newGroup(t)
	g.learn(file)
	g.start(0)
	g.read(peer)
	g.shown("while the earlier process's lease may be in force", 3)
	g.renew()
	g.renew()
	g.counts("with a lease of the new process", file, 0b1110)
	g.learn(other)
	g.counts("for a later result", other, all)
}

func TestRule6_anAcknowledgementNamesItsTable(t *testing.T) {
	g := newGroup(t)
	g.learn(file)
	g.deaf = true
	g.change(peer, file)
	late := g.holder.Renewal(0, 0)
	late.Table, late.Applied = g.names+1, 100
	g.tell(0, late)
	g.shown("after an acknowledgement for another table", 0)
}

func TestRule6_aClientsNextProcessBeginsWithoutWatches(t *testing.T) {
	g := newGroup(t)
	g.learn(file)
	old := g.call(me, Result{Ordered: true, At: Place{Seq: g.seq + 1}})
	g.pass(2 * term)
	g.startClient()
	g.learn(other)
	g.deaf = true
	g.change(peer, file)
	g.shown("a change of what the earlier process has cached", 4)
	g.deaf = false
	for id := range wire.ReplicaID(4) {
		g.execute(old, id, Effects{Extent: Objects, Changed: []Object{other}})
	}
	g.deliver()
	g.counts("after a late change of the earlier process", other, 0)
}

func TestRule7_aRecallMayOvertakeAResult(t *testing.T) {
	for name, overtake := range map[string]func(g *group){
		"a recall": func(g *group) { g.change(peer, file) },
		"a gap":    func(g *group) { g.order(peer, Effects{Extent: Rules}); g.renew() },
		"a new table": func(g *group) {
			for id := range wire.ReplicaID(4) {
				g.start(id)
			}
			g.renew()
			g.renew()
		},
	} {
		g := newGroup(t)
		read := g.read(me, file)
		overtake(g)
		g.take(read, all, file)
		g.counts("after "+name, file, 0)
		g.learn(file)
		g.counts("with a result after "+name, file, all)
	}
}

func TestRule7_theRestOfAnOvertakenResultCounts(t *testing.T) {
	g := newGroup(t)
	read := g.read(me, file, other)
	g.change(peer, file)
	g.take(read, all, file, other)
	g.counts("the object that has changed", file, 0)
	g.counts("the other one", other, all)
	if g.holder.Use(file, g.now) != Shared {
		t.Error("the object that has changed would be learned again at once")
	}
}

func TestRule8_aNewStateRecallsEverything(t *testing.T) {
	for name, replace := range map[string]func(g *group){
		"a transfer": func(g *group) {
			g.seq++
			for _, grantor := range g.grantors {
				grantor.Replaced(g.now)
				grantor.Flush(g.now)
			}
		},
		"the client's own change of the settings": func(g *group) { g.order(me, Effects{Extent: Rules}) },
		"a change of unknown objects":             func(g *group) { g.seq++; g.order(peer+1, Effects{Extent: Objects}) },
	} {
		for _, idle := range []bool{false, true} {
			g := newGroup(t)
			g.learn(Settings, file)
			if idle {
				g.pass(2 * term)
			}
			g.deaf = true
			replace(g)
			g.read(peer)
			if !idle {
				g.shown("before the client has heard of "+name, 0)
			}
			g.deaf = false
			g.deliver()
			g.shown("after "+name, 4)
			g.renew()
			g.counts("after "+name, Settings, 0)
			g.counts("after "+name, file, 0)
			g.learn(file)
			g.counts("with a result after "+name, file, all)
		}
	}
}

func TestRule8_aReplyBringsTheRecallOfTheLease(t *testing.T) {
	g := newGroup(t)
	g.learn(file)
	g.deaf = true
	g.order(peer, Effects{Extent: Rules})
	g.arrive(g.read(me), all)
	g.counts("after the reply", file, 0)
	g.shown("after the reply", 4)
}

func TestASharedObjectIsNotLearnedAgainAndAgain(t *testing.T) {
	g := newGroup(t)
	learned := 0
	const changes = 500
	for range changes {
		g.renew()
		if g.holder.Use(file, g.now) == Stale {
			g.learn(file)
			learned++
		}
		g.change(peer, file)
	}
	if learned < 2 || learned > changes/20 {
		t.Errorf("the file was learned %d times during %d changes", learned, changes)
	}
}

// A replica that has just started holds all replies back until earlier leases have ended, unless it never ran before.
func TestAStartedReplicaKeepsItsPredecessorsLeases(t *testing.T) {
	for _, first := range []bool{false, true} {
		g := NewGrantor(term, 0, 1, nil)
		if first {
			g.First(0)
		}
		if got := g.Reply(&wire.Reply{Client: peer}, term/2); got != first {
			t.Errorf("first start: %t; a reply may leave: %t", first, got)
		}
		left := 0
		g.Released(term, func(*wire.Reply) { left++ })
		if left != 0 {
			t.Error("a reply left within the longest time of a lease")
		}
		g.Released(term+term/10, func(*wire.Reply) { left++ })
		if !first && left != 1 {
			t.Errorf("%d replies left after that time, want 1", left)
		}
	}
}

// A lease counts from its question, not from its answer, which may be late.
func TestALateAnswerDoesNotExtendALease(t *testing.T) {
	g := newGroup(t)
	g.learn(file)
	g.deaf = true
	g.renew()
	asked, late := g.now, g.pending
	g.renew()
	g.deaf, g.pending = false, late
	g.deliver()
	g.pass(asked + term - term/50 - g.now)
	g.counts("after a late answer", file, all)
	g.pass(term / 50)
	g.counts("a term after the question", file, 0)
}
