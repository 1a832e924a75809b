package pbft

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"bfsd/internal/test/tier"
	"bfsd/replica/wire"
)

// newCopyingCluster makes a group in which the operation "copy N" has N bytes of work.
func newCopyingCluster(t *testing.T) *cluster {
	return newCluster(t, 1, func(cfg *Config) {
		cfg.Slots, cfg.CheckpointInterval = 64, 32
		cfg.Work = func(op []byte) int {
			if text, copies := strings.CutPrefix(string(op), "copy "); copies {
				n, _ := strconv.Atoi(text)
				return n
			}
			return 0
		}
	}, alice, mallory)
}

// copies makes a request for a copy in each of mallory's first slots.
func (c *cluster) copies(slots wire.Slot, number uint64, bytes int) (reqs []*wire.Request) {
	for slot := range slots {
		reqs = append(reqs, c.keys.Request(mallory, slot, number, 0, 0, fmt.Append(nil, "copy ", bytes)))
	}
	return reqs
}

// slowWork holds up the primary's proposals for a time after each copy that it executes.
func (c *cluster) slowWork(each int64) {
	var busyUntil int64
	c.trace = func(n *node, e Effect) {
		if x, ok := e.(Execute); ok && n.id == 0 && x.Requests[0].Client == mallory {
			busyUntil = max(busyUntil, c.now) + each
		}
		if tr, ok := e.(Trace); ok && tr.Event == TraceViewChange {
			c.tb.Fatalf("replica %d leaves the view after %d operations", n.id, len(c.agreed))
		}
	}
	c.lan(func(wire.ReplicaID, *wire.PrePrepare) int64 { return max(0, busyUntil-c.now) })
}

func TestCopiesTakeAsManyNumbersAsWrites(t *testing.T) {
	for bytes, want := range map[int]wire.Seq{100: 2, 300 << 10: 8, 1 << 20: 16, 2 << 20: 32, 4 << 20: 64} {
		c := newCopyingCluster(t)
		for _, r := range c.copies(16, 1, bytes) {
			c.request(r, 0)
		}
		c.pass(50 * millisecond)
		if got := c.nodes[1].core.exec.committed; len(c.agreed) != 16 || got != want {
			t.Errorf("%d copies of %d bytes took %d numbers, want 16 and %d", len(c.agreed), bytes, got, want)
		}
	}
}

func TestBackupsRefuseTooMuchWork(t *testing.T) {
	for _, tc := range []struct {
		seq      wire.Seq
		requests wire.Slot
		bytes    int
		want     bool
	}{
		{4, 1, 4 << 20, true},
		{2, 1, 4 << 20, false},
		{1, 2, 400 << 10, true},
		{4, 3, 400 << 10, false},
	} {
		c := newCopyingCluster(t)
		c.silence(0)
		reqs := c.copies(tc.requests, 1, tc.bytes)
		c.says(0, wire.NewPrePrepare(0, tc.seq, 0, c.cfg.Propose(c.now), reqs, []bool{true, true, true}[:len(reqs)]), 2)
		c.deliverAll()
		if got := c.nodes[2].core.window.peek(tc.seq).accepted; got != tc.want {
			t.Errorf("%+v: accepted is %t", tc, got)
		}
	}
}

// The client knows no congestion control, and repeats all its requests to all replicas.
func TestAFloodOfCopiesKeepsThePrimaryAndStarvesNobody(t *testing.T) {
	tier.Slow(t)
	const each = 80 * millisecond
	c := newCopyingCluster(t)
	c.slowWork(each)
	flood := c.copies(64, 1, 4<<20)
	for number := uint64(1); len(c.agreed) < len(flood)+int(number)-1; number++ {
		if number > 500 {
			t.Fatalf("only %d copies have executed", len(c.agreed)-500)
		}
		for _, r := range flood {
			c.request(r, c.all()...)
		}
		began := c.now
		c.request(c.keys.Request(alice, 0, number, 0, 0, []byte("small")), c.all()...)
		c.awaitResult(number)
		if took := c.now - began; took > 3*each {
			t.Fatalf("another client waited %d ms", took/millisecond)
		}
		if queued := len(c.nodes[0].core.order.queue); queued > waitingMax/(4<<20) {
			t.Fatalf("%d copies wait at the primary", queued)
		}
	}
}

// Replica 2 has no room for a request for which others vouch. It must not take the request, drop it
// and vouch for it again without end.
func TestAFullBackupVouchesForNoRequestThatItDrops(t *testing.T) {
	for name, op := range map[string][]byte{"copy": []byte("copy 4194304"), "write": make([]byte, 1<<20)} {
		t.Run(name, func(t *testing.T) {
			c := newCopyingCluster(t)
			c.nodes[0].crash()
			for _, r := range c.copies(40, 1, 2<<20-1000) {
				c.request(r, 2)
			}
			c.deliverAll()
			c.route = func(e envelope) []int64 {
				if e.from.ID == 2 && e.is(wire.KindVouch) {
					t.Error("the full backup vouches")
				}
				return []int64{0}
			}
			c.request(c.keys.Request(mallory, 50, 1, wire.FlagFullReply, 0, op), 2, 1, 3)
			c.deliverAll()
			if n := len(c.nodes[1].core.pace.Waiting()); n > 0 {
				t.Errorf("a quorum waits for %d requests", n)
			}
		})
	}
}
