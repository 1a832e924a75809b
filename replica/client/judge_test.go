package client

import (
	"crypto/sha256"
	"slices"
	"testing"
	"testing/synctest"

	"bfsd/replica/wire"
)

// Replies are compared with the result whether they arrive before or after it. Differences that a view change or
// concurrent writes can explain are not counted as lies.
func TestRepliesAreJudged(t *testing.T) {
	right, wrong := wire.Digest{1}, wire.Digest{2}
	reply := func(from wire.ReplicaID, number uint64, d wire.Digest, view wire.View, tentative, read bool) *wire.Reply {
		return &wire.Reply{Replica: from, Number: number, Digest: d, View: view, Tentative: tentative, ReadOnly: read, Full: true}
	}
	for _, tt := range []struct {
		name string
		last *wire.Reply // from replica 3
		read bool        // the call is read-only, and the other three answered it without ordering
		want ReplicaStats
	}{
		{"it agrees", reply(3, 7, right, 2, true, false), false, ReplicaStats{Matched: 1}},
		{"it lies", reply(3, 7, wrong, 2, false, false), false, ReplicaStats{Contradicted: 1}},
		{"it lies tentatively in the same view", reply(3, 7, wrong, 2, true, false), false, ReplicaStats{Contradicted: 1}},
		{"its tentative answer is of another view", reply(3, 7, wrong, 1, true, false), false, ReplicaStats{}},
		{"it agrees about a reading", reply(3, 7, right, 2, false, true), true, ReplicaStats{Matched: 1}},
		{"it read at another moment", reply(3, 7, wrong, 2, false, true), true, ReplicaStats{ReadsDiffered: 1}},
		{"it ordered what the others read", reply(3, 7, wrong, 2, false, false), true, ReplicaStats{}},
		{"its answer is to a call long ended", reply(3, 6, wrong, 2, false, false), false, ReplicaStats{}},
	} {
		for _, late := range []bool{false, true} {
			c := &membership{Client: new(Client), cfg: Config{N: 4, LargeRequest: 16 << 10}, f: 1}
			c.counters.Replicas = make([]ReplicaStats, 4)
			numbers, _ := wire.NumbersOf(0)
			s := newSlot(0, c, 0, numbers, machineTime{})
			if err := s.begin(c, tt.read, 0, numberLimit{}); err != nil {
				t.Fatal(err)
			}
			s.number = 7
			if !late && tt.last.Number == 7 {
				s.votes.add(tt.last)
			}
			for i := range wire.ReplicaID(3) {
				s.votes.add(reply(i, 7, right, 2, false, tt.read))
			}
			c.judge(s, reply(0, 7, right, 2, !tt.read, tt.read), new(Outcome))
			if late {
				if err := s.begin(c, false, 0, numberLimit{}); err != nil { // the slot's next call has begun
					t.Fatal(err)
				}
				c.judgeLate(s, tt.last)
			}
			k := c.counters.Replicas
			if got := k[3]; got != tt.want {
				t.Errorf("%s (late: %v): %+v, want %+v", tt.name, late, got, tt.want)
			}
			if k[0] != (ReplicaStats{Matched: 1}) {
				t.Errorf("%s: replica 0, which agreed, was counted as %+v", tt.name, k[0])
			}
		}
	}
}

// The client judges late replies by the digest of the result. It must not keep the megabyte in which that came.
func TestAnEndedCallKeepsNoResult(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		page, label := make([]byte, wire.PageSize), make([]byte, wire.LabelSize)
		g.query = func([]byte, wire.ReplicaID) ([]byte, bool) { return page, true }
		paged := wire.PagedDigest(nil, [][sha256.Size]byte{sha256.Sum256(slices.Concat(label, page))})
		for i := range wire.ReplicaID(4) {
			g.lie[i] = func(r *wire.Reply) []*wire.Reply { // as replicas answer a read of whole pages
				if r.Digest == wire.ResultDigest(page) {
					r.Digest = paged
					if r.Full {
						r.Labels = label
					}
				}
				return []*wire.Reply{r}
			}
		}
		c := g.connect(nil)
		for range 8 {
			mustInvoke(t, c, "read", true)
			for _, d := range c.slots[0].decisions {
				if len(d.Result)+len(d.Labels)+len(d.Effects) > 0 {
					t.Fatalf("the client keeps a reply's %d bytes of result, %d of labels and %d of effects, and so its frame", len(d.Result), len(d.Labels), len(d.Effects))
				}
			}
		}
	})
}
