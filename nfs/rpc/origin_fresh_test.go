package rpc

import (
	"math"
	"math/rand/v2"
	"testing"
)

func TestOnlyTheFirstCopyOfACallIsFresh(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	o := origins{first: math.MaxUint32 - 500} // the ids wrap around
	var sent []uint32
	for group := range uint32(100) {
		for _, i := range rng.Perm(32) {
			xid := o.first - 5 + 32*group + uint32(i)
			if o.fresh(xid) == 0 {
				t.Fatalf("the first copy of %d is not fresh", xid)
			}
			sent = append(sent, xid)
		}
	}
	for range 10000 {
		xid := sent[rng.IntN(len(sent))]
		if o.fresh(xid) != 0 {
			t.Fatalf("a retransmission of %d is fresh", xid)
		}
		sent = append(sent, rng.Uint32()) // ids in no order
		o.fresh(sent[len(sent)-1])
	}
}
