package pbft

import (
	"slices"
	"testing"

	"bfsd/replica/auth/authtest"
	"bfsd/replica/wire"
)

// A faulty primary orders a request only when its client sends it again, marked as a retransmission. For the backups the wait must begin
// with the first copy, or the primary would never seem slow.
func TestAPrimaryThatServesOnlyRetransmissionsIsReplaced(t *testing.T) {
	c := newCluster(t, 1, func(cfg *Config) { cfg.CheckpointInterval = 64 }, alice)
	c.bench = true
	ignored := map[wire.Digest]bool{}
	c.route = func(e envelope) []int64 {
		v, vouch := e.msg.(*wire.Vouch)
		r, request := e.msg.(*wire.Request)
		if e.to == authtest.Replica(0) && (vouch && ignored[v.Digest] || request && ignored[r.Digest()]) {
			return nil
		}
		return []int64{100 * microsecond}
	}
	for number := uint64(1); number <= 12; number++ {
		first := c.keys.Request(alice, 0, number, 0, 0, []byte("a call"))
		ignored[first.Digest()] = true
		c.request(first, c.all()...)
		c.spend(75 * millisecond)
		c.request(c.keys.Request(alice, 0, number, wire.FlagFullReply, 0, []byte("a call")), c.all()...)
		c.awaitResult(number)
	}
	if c.nodes[3].core.view == 0 {
		t.Error("after twelve calls that had to be sent twice, the group still has the same primary")
	}
}

// A backup has got two requests of a client from the primary. When the client sends the second one again, the backup must join the others
// that wait for it.
func TestABackupVouchesForARetransmissionBesideAnOlderRequest(t *testing.T) {
	c := newCluster(t, 1, nil, alice)
	c.lan(nil)
	c.nodes[0].byzantine = true
	c.tamper = func(*node, wire.Principal, wire.Message) []wire.Message { return nil } // a mute primary
	for number := uint64(1); number <= 2; number++ {
		r := c.keys.Request(alice, 0, number, 0, 0, []byte("a call"))
		c.post(envelope{from: authtest.Replica(0), to: authtest.Replica(1), frame: wire.Encode(r), msg: r})
		c.spend(millisecond)
	}
	again := c.keys.Request(alice, 0, 2, wire.FlagFullReply, 0, []byte("a call"))
	c.request(again, 1)
	c.spend(millisecond)
	if got := c.nodes[1].core.clients.get(alice, 0).vouches[1]; got != (vouch{2, again.Digest()}) {
		t.Errorf("the backup vouches for number %d instead of the retransmission", got.number)
	}
}

// A retransmission has another digest than the first copy. All backups must know that a quorum waits, although one backup got the
// retransmission long before the others.
func TestBackupsWaitForAllCopiesOfARequest(t *testing.T) {
	for _, first := range [][]int{{1, 2, 3}, {2}} {
		c := newCluster(t, 1, nil, alice)
		c.lan(nil)
		c.nodes[0].byzantine = true
		c.tamper = func(*node, wire.Principal, wire.Message) []wire.Message { return nil }
		c.request(c.keys.Request(alice, 0, 1, 0, 0, []byte("a call")), first...)
		c.spend(20 * millisecond)
		again := c.keys.Request(alice, 0, 1, wire.FlagFullReply, 0, []byte("a call"))
		c.request(again, 2)
		c.spend(20 * millisecond)
		c.request(again, 1, 3)
		c.spend(20 * millisecond)
		for _, id := range []int{1, 2, 3} {
			if len(c.nodes[id].core.pace.Waiting()) == 0 {
				t.Errorf("first copy to %v: replica %d does not know that a quorum waits", first, id)
			}
		}
	}
}

// A faulty client (bob) shows the primary one request and a backup a later one, for which the primary has no room yet. It must not fetch
// that over and over.
func TestARequestWithoutRoomIsNotFetchedAgainAtOnce(t *testing.T) {
	c, _ := besideAFaultyClient(t)
	fetched := 0
	c.route = func(e envelope) []int64 {
		if e.msg.Kind() == wire.KindFetchRequest {
			fetched++
		}
		return []int64{100 * microsecond}
	}
	c.nodes[0].core.pace.Caution(bob)
	r := c.keys.Request(bob, 0, 1, wire.FlagFullReply, 0, []byte("for the primary"))
	for _, id := range []int{1, 2, 3} {
		r.Auth[id][0] ^= 1
	}
	c.request(r, 0)
	c.spend(millisecond)
	c.request(c.keys.Request(bob, 0, 8, 0, 0, []byte("for a backup")), 3)
	c.spend(50 * millisecond)
	if fetched == 0 || fetched > 5 {
		t.Errorf("the primary fetched the request %d times in 50 ms", fetched)
	}
}

// The primary is mute. alice's first copy reaches all others, but the next one comes to some of them a second late. All must still know that
// a quorum waits.
func TestALateRetransmissionDelaysNoViewChange(t *testing.T) {
	for _, late := range [][]wire.ReplicaID{{1}, {2}, {3}, {1, 2}, {1, 3}, {2, 3}} {
		c, u := besideAFaultyClient(t)
		u.calls(40)
		number, began := u.number+1, c.now
		c.route = func(e envelope) []int64 {
			r, ok := e.msg.(*wire.Request)
			switch {
			case e.from == authtest.Replica(0):
				return nil
			case ok && r.Full() && e.from.Role == wire.RoleClient && slices.Contains(late, wire.ReplicaID(e.to.ID)):
				return []int64{max(100*microsecond, began+1000*millisecond-c.now)}
			}
			return []int64{100 * microsecond}
		}
		c.request(c.keys.Request(alice, 0, number, 0, 0, []byte("a call")), c.all()...)
		c.spend(150 * millisecond)
		c.request(c.keys.Request(alice, 0, number, wire.FlagFullReply, 0, []byte("a call")), c.all()...)
		c.awaitResult(number)
		if took := c.now - began; took > c.cfg.ViewChangeTimeout*5/4 {
			t.Errorf("late at %v: the call took %d ms with a timeout of %d ms", late, took/millisecond, c.cfg.ViewChangeTimeout/millisecond)
		}
	}
}

// A replica that has executed its whole window refuses what follows. Once there is room, the others send that again, before a view-change
// timer runs out for it.
func TestAReplicaAsksForWhatItsWindowHadNoRoomFor(t *testing.T) {
	for _, full := range []bool{false, true} {
		c := newCluster(t, 1, nil, alice)
		core := c.nodes[1].core
		asks := func() bool {
			var out Effects
			core.Step(c.now, Tick{}, &out)
			return slices.ContainsFunc(out, func(e Effect) bool {
				b, ok := e.(Broadcast)
				return ok && b.Msg.Kind() == wire.KindStatus
			})
		}
		asks() // at its start in any case
		core.exec.committed = core.window.high() - 1
		if full {
			core.exec.committed++
		}
		core.exec.last = core.exec.committed
		core.advanceWindow(wire.CheckpointRef{Seq: 8})
		if got := asks(); got != full {
			t.Errorf("the window was full: %t; it asks: %t", full, got)
		}
	}
}
