package pbft

import (
	"fmt"
	"testing"

	"bfsd/replica/wire"
)

const alice, bob, mallory = wire.ClientID(100), wire.ClientID(101), wire.ClientID(102)

// mustAccept checks a client's accepted result.
func (c *cluster) mustAccept(client wire.ClientID, slot wire.Slot, number uint64, want string) {
	c.tb.Helper()
	got, ok := c.accepted(client, slot, number)
	if !ok || got != want {
		c.tb.Errorf("client %d slot %d #%d: result %q (accepted: %t), want %q", client, slot, number, got, ok, want)
	}
}

// TOCS §4.3: one request, ordered at once in an idle system, executes on every replica.
func TestOneRequestExecutesEverywhere(t *testing.T) {
	c := newCluster(t, 1, nil, alice)
	c.request(c.keys.Request(alice, 0, 1, 0, 2, []byte("a")), 0)
	c.deliverAll()
	c.mustAccept(alice, 0, 1, "1:a")
	c.pass(10 * millisecond)
	c.mustAgree(0, 1, 2, 3)
}

// TOCS §5, digest replies: only the designated replier sends a long result.
func TestDigestReplies(t *testing.T) {
	c := newCluster(t, 1, func(cfg *Config) { cfg.DigestReplyBytes = 4 }, alice)
	c.request(c.keys.Request(alice, 0, 1, 0, 2, []byte("long result")), 0)
	c.deliverAll()
	full := 0
	for _, r := range c.replies {
		if r.Full {
			full++
			if r.Replica != 2 {
				t.Errorf("replica %d sent the result, want replica 2", r.Replica)
			}
		}
	}
	if full != 1 || len(c.replies) != 4 {
		t.Errorf("%d of %d replies are full, want 1 of 4", full, len(c.replies))
	}
	c.replies = nil
	c.request(c.keys.Request(alice, 0, 1, wire.FlagFullReply, 2, []byte("long result")), 0, 1, 2, 3)
	c.deliverAll()
	for _, r := range c.replies {
		if !r.Full {
			t.Errorf("replica %d sent a digest, although the retransmission asks for the result", r.Replica)
		}
	}
	c.mustAccept(alice, 0, 1, "1:long result")
	if len(c.agreed) != 1 {
		t.Errorf("executed %d times, want once", len(c.agreed))
	}
}

// TOCS §4.2: a request executes exactly once, however often it arrives, and older requests of its slot never execute
// again.
func TestExactlyOnce(t *testing.T) {
	c := newCluster(t, 1, nil, alice)
	one := c.keys.Request(alice, 0, 1, 0, 0, []byte("a"))
	two := c.keys.Request(alice, 0, 2, 0, 0, []byte("b"))
	c.request(one, 0, 0, 0)
	c.deliverAll()
	c.request(one, 0, 1, 2, 3)
	c.deliverAll()
	c.request(two, 0)
	c.deliverAll()
	c.request(one, 0, 1, 2, 3)
	c.request(two, 0, 1, 2, 3)
	c.pass(100 * millisecond)
	c.mustAccept(alice, 0, 2, "2:b")
	if len(c.agreed) != 2 {
		t.Errorf("executed %d operations, want 2", len(c.agreed))
	}
}

// tentativeCluster is a group that has executed alice's request a, which commits after 50 ms.
func tentativeCluster(t *testing.T) *cluster {
	c := newCluster(t, 1, nil, alice, bob)
	c.route = func(e envelope) []int64 {
		if e.msg.Kind() == wire.KindCommit {
			return []int64{50 * millisecond}
		}
		return []int64{0}
	}
	c.request(c.keys.Request(alice, 0, 1, 0, 0, []byte("a")), 0)
	c.deliverAll()
	c.mustAccept(alice, 0, 1, "1:a")
	return c
}

// TOCS §5: a read-only operation is answered without ordering. If the state that it read has not committed, the replies
// are tentative and name the state.
func TestReadsAreAnsweredFromOneTentativeState(t *testing.T) {
	c := tentativeCluster(t)
	c.request(c.keys.Request(bob, 0, 1, wire.FlagReadOnly, 0, []byte("read")), 0, 1, 2, 3)
	c.deliverAll()
	c.mustAccept(bob, 0, 1, "1:read")
	for _, r := range c.replies {
		if r.Client == bob && (!r.Tentative || r.Seq != 1 || r.View != 0) {
			t.Errorf("replica %d read an uncommitted state and replied %+v", r.Replica, r)
		}
	}
	c.pass(60 * millisecond)
	if len(c.agreed) != 1 {
		t.Errorf("ordered %d operations, want 1: the read needs no ordering", len(c.agreed))
	}
}

// TOCS §5: a client whose tentative replies differed asks for the full result; a replica gives it only once the state
// it read has committed.
func TestReadsWaitForTheirStateToCommit(t *testing.T) {
	c := tentativeCluster(t)
	c.request(c.keys.Request(bob, 0, 1, wire.FlagReadOnly|wire.FlagFullReply, 0, []byte("read")), 0, 1, 2, 3)
	c.deliverAll()
	if got, ok := c.accepted(bob, 0, 1); ok {
		t.Fatalf("the read returned %q before the state it saw had committed", got)
	}
	c.pass(60 * millisecond)
	c.mustAccept(bob, 0, 1, "1:read")
	if len(c.agreed) != 1 {
		t.Errorf("ordered %d operations, want 1: the read needs no ordering", len(c.agreed))
	}
}

// While a write is in progress the replicas are probably in different states, and tentative replies would not match: a
// read waits for the state it saw to commit.
func TestReadsBesideAWriteWait(t *testing.T) {
	c := tentativeCluster(t)
	c.route = func(e envelope) []int64 {
		if k := e.msg.Kind(); k == wire.KindCommit || k == wire.KindPrepare {
			return []int64{50 * millisecond}
		}
		return []int64{0}
	}
	c.request(c.keys.Request(alice, 0, 2, 0, 0, []byte("b")), 0)
	c.deliverAll()
	c.request(c.keys.Request(bob, 0, 1, wire.FlagReadOnly, 0, []byte("read")), 0, 1, 2, 3)
	c.deliverAll()
	for _, r := range c.replies {
		if r.Client == bob {
			t.Errorf("replica %d answered from state %d (tentative: %t) while number 2 was being ordered", r.Replica, r.Seq, r.Tentative)
		}
	}
	c.pass(60 * millisecond)
	c.mustAccept(bob, 0, 1, "1:read")
}

// COMMITs wait to be piggybacked, but not while a read waits for them.
func TestAReadThatWaitsCallsForTheCommits(t *testing.T) {
	c := newCluster(t, 1, nil, alice, bob)
	c.request(c.keys.Request(alice, 0, 1, 0, 0, []byte("a")), 0)
	c.deliverAll()
	if n := c.nodes[0].core.Info(); n.Committed != 0 {
		t.Fatalf("number %d has committed: the COMMITs were not held back", n.Committed)
	}
	c.request(c.keys.Request(bob, 0, 1, wire.FlagReadOnly|wire.FlagFullReply, 0, []byte("read")), 0, 1, 2, 3)
	c.deliverAll()
	c.mustAccept(bob, 0, 1, "1:read")
}

// A client that cannot reach the primary sends to the backups, and continues with its slot as soon as it has its
// result, without waiting for a tick.
func TestWhoDoesNotReachThePrimaryIsNotHeldUp(t *testing.T) {
	for _, to := range [][]int{{1, 2, 3}, {0, 1, 2, 3}, {2, 3}} {
		c := newCluster(t, 1, nil, alice)
		for number := uint64(1); number <= 5; number++ {
			c.request(c.keys.Request(alice, 0, number, wire.FlagFullReply, 0, fmt.Append(nil, "op ", number)), to...)
			c.deliverAll()
			if _, ok := c.accepted(alice, 0, number); !ok {
				t.Fatalf("request to %v: no result for number %d", to, number)
			}
			if got := c.nodes[3].core.Info().Committed; got != wire.Seq(number) {
				t.Fatalf("request to %v: the backups wait for number %d, but its COMMITs are held back", to, number)
			}
		}
	}
}

func TestReadThatCannotBeAnsweredIsOrdered(t *testing.T) {
	c := newCluster(t, 1, nil, alice)
	c.request(c.keys.Request(alice, 0, 1, wire.FlagReadOnly, 0, []byte("must be ordered")), 0, 1, 2, 3)
	c.deliverAll()
	c.mustAccept(alice, 0, 1, "1:must be ordered")
}

// TOCS §5, separate request transmission: the PRE-PREPARE carries a digest; a backup without the body fetches it.
func TestLargeRequestsTravelByDigest(t *testing.T) {
	c := newCluster(t, 1, nil, alice)
	r := c.keys.Request(alice, 0, 1, 0, 0, large("big", 50_000))
	c.request(r, 0, 1, 2) // not to 3
	inline := 0
	c.trace = func(_ *node, e Effect) {
		if b, ok := e.(Broadcast); ok {
			if pp, ok := b.Msg.(*wire.PrePrepare); ok {
				inline += len(pp.Entries[0].Inline.Bytes)
			}
		}
	}
	c.deliverAll()
	if inline != 0 {
		t.Errorf("pre-prepares carried %d bytes of the body", inline)
	}
	if got := c.nodes[3].core.exec.last; got != 0 {
		t.Fatalf("replica 3 executed %d without the body", got)
	}
	c.pass(200 * millisecond)
	c.mustAgree(0, 1, 2, 3)
	if len(c.agreed) != 1 {
		t.Errorf("%d operations", len(c.agreed))
	}
}

// TOCS §4.3 end: a backup accepts a request that it cannot authenticate when f+1 others vouch for it.
func TestVouchersMakeUpForABadMAC(t *testing.T) {
	c := newCluster(t, 1, nil, alice, bob)
	bad := c.keys.Request(alice, 0, 1, 0, 0, []byte("bad"))
	bad.Auth[3][0] ^= 1
	c.request(bad, 0)
	c.request(c.keys.Request(bob, 0, 1, 0, 0, []byte("good")), 0)
	c.deliverAll()
	c.mustAccept(alice, 0, 1, "1:bad")
	c.mustAccept(bob, 0, 1, "2:good")
	c.pass(10 * millisecond)
	c.mustAgree(0, 1, 2, 3)
}

// Messages may arrive in any order: a PRE-PREPARE after its PREPAREs, COMMITs before the prepared certificate.
func TestMessagesInAnyOrder(t *testing.T) {
	c := newCluster(t, 1, nil, alice)
	c.route = func(e envelope) []int64 {
		if e.to.ID != 3 {
			return []int64{0}
		}
		late := map[wire.Kind]int64{wire.KindPrePrepare: 30 * millisecond, wire.KindPrepare: 20 * millisecond, wire.KindCommit: 10 * millisecond}
		return []int64{late[e.msg.Kind()]}
	}
	c.request(c.keys.Request(alice, 0, 1, 0, 0, []byte("a")), 0)
	c.pass(50 * millisecond)
	c.mustAgree(0, 1, 2, 3)
}

// A backup refuses a proposal whose choice fails its check.
func TestBadChoiceIsRefused(t *testing.T) {
	c := newCluster(t, 1, nil, alice)
	refused := 0
	c.trace = func(_ *node, e Effect) {
		if tr, ok := e.(Trace); ok && tr.Event == TraceBadChoice {
			refused++
		}
	}
	r := c.keys.Request(alice, 0, 1, 0, 0, []byte("a"))
	c.nodes[0].broadcast(wire.NewPrePrepare(0, 1, 0, []byte("choice"), []*wire.Request{r}, []bool{true}))
	c.deliverAll()
	if refused != 3 || c.nodes[1].core.window.peek(1).proposed {
		t.Errorf("%d replicas refused the choice, want 3", refused)
	}
}
