package order

import (
	"math"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"bfsd/internal/test/kit"
	"bfsd/nfs/rpc"
)

func (q *Queue) write(offset, length uint64) *Turn {
	var c Claims
	c.Write(File([]byte("f")), offset, length)
	return q.Enter(new(rpc.Call), c)
}

func waits(t *testing.T, turn *Turn) bool { return turn.Wait(kit.Within(t, time.Second)) != nil }

func TestACancelledCallLetsNobodyPassItsPredecessor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var q Queue
		first := q.write(0, 1)
		time.AfterFunc(time.Millisecond, q.write(0, 1).End)
		last := q.write(0, 1)
		if !waits(t, last) {
			t.Error("the last call passes the first")
		}
		first.End()
		if waits(t, last) {
			t.Error("the only call waits")
		}
		last.End()
		if len(q.held)+q.turns.Len() > 0 {
			t.Errorf("the idle queue keeps %d objects and %d turns", len(q.held), q.turns.Len())
		}
	})
}

func TestRangesDoNotWrapAround(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var q Queue
		q.write(10, math.MaxUint64)
		if waits(t, q.write(0, 10)) || !waits(t, q.write(math.MaxUint64, 5)) {
			t.Error("a range that is too long does not reach from its offset to the end")
		}
	})
}

func TestAnUnlockWaitsForNoOtherMachine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var q Queue
		q.write(0, 1)
		time.Sleep(time.Second)
		var c Claims
		c.Unlock(File([]byte("f")))
		if waits(t, q.Enter(&rpc.Call{Peer: netip.MustParseAddr("192.0.2.1")}, c)) {
			t.Error("the unlock waits")
		}
	})
}
