package client

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"bfsd/replica/wire"
)

func TestAReadIsOrderedOnlyIfRepliesCannotCome(t *testing.T) {
	// Each replica answers (a), reads its disk for five seconds (r), says READING once and loses the
	// read (l), says it for ever (f), or says nothing (-).
	for replicas, ordered := range map[string]uint64{"rrrr": 0, "aarr": 0, "rrr-": 0, "aarf": 0, "llll": 1, "aaf-": 1, "f---": 1} {
		t.Run(replicas, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := newGroup(t, 4)
				c := g.connect(nil)
				g.introduce(c)
				began, asked := time.Now(), [4]int{}
				g.change(func() {
					g.lose = func(to wire.ReplicaID, r *wire.Request) bool {
						does := replicas[to]
						if asked[to]++; !r.ReadOnly() || does == 'a' || does == 'r' && time.Since(began) > 6*time.Second {
							return false
						}
						if does != '-' && (does != 'l' || asked[to] == 1) {
							g.deliver(to, wire.Encode(&wire.Reading{Replica: to, Slot: r.Slot, Number: r.Number}))
						}
						return true
					}
				})
				mustInvoke(t, c, "x", true)
				if got := c.Stats().Fallbacks; got != ordered {
					t.Errorf("%d reads were ordered, want %d", got, ordered)
				}
				if took := time.Since(began) - time.Second; ordered > 0 && took > 400*time.Millisecond {
					t.Errorf("it was ordered after %v", took)
				}
			})
		})
	}
}

// Replica 0 cannot read (it fetches a state), and has the read ordered. Replica 1's ordered reply
// is lost once. Replica 3 is faulty, or its disk hangs.
func TestOneReaderCannotStopRetransmissions(t *testing.T) {
	for name, says := range map[string]bool{"silent": false, "reading": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := newGroup(t, 4)
				c := g.connect(nil)
				g.introduce(c)
				lost := false
				g.change(func() {
					g.query = func(_ []byte, at wire.ReplicaID) ([]byte, bool) { return []byte("v"), at != 0 }
					g.lie[3] = nothing
					g.lie[1] = func(r *wire.Reply) []*wire.Reply {
						if !r.ReadOnly && !lost {
							lost = true
							return nil
						}
						return []*wire.Reply{r}
					}
					g.lose = func(to wire.ReplicaID, r *wire.Request) bool {
						if to == 3 && says {
							g.deliver(3, wire.Encode(&wire.Reading{Replica: 3, Slot: r.Slot, Number: r.Number}))
						}
						return to == 3
					}
				})
				ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
				defer cancel()
				if _, err := c.Call(ctx, Operation{Op: []byte("x"), ReadOnly: true}); err != nil {
					t.Fatalf("no result in ten minutes: %v", err)
				}
			})
		})
	}
}
