package rpc

import (
	"math"
	"math/bits"
	"math/rand/v2"
	"testing"
)

func TestOnlyTheFirstCopyOfACallIsFresh(t *testing.T) {
	checkFreshness(t, func(counter uint32) uint32 { return counter })
}

// Linux sends its counter in the machine's byte order, so on x86 and arm64 the highest byte of the
// transaction id counts first.
func TestTheCallsOfALittleEndianClientAreFresh(t *testing.T) {
	checkFreshness(t, bits.ReverseBytes32)
}

// checkFreshness sends calls a little out of order, and then repeats them.
func checkFreshness(t *testing.T, idOf func(counter uint32) uint32) {
	t.Helper()
	const start = math.MaxUint32 - 500 // the counter wraps around
	rng := rand.New(rand.NewPCG(1, 2))
	o := origins{first: idOf(start)}
	var sent []uint32
	for group := range uint32(100) {
		for _, i := range rng.Perm(32) {
			xid := idOf(start - 5 + 32*group + uint32(i))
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
