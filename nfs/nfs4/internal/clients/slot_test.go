package clients

import (
	"testing"
	"testing/synctest"
	"time"

	"bfsd/nfs/rpc"
)

func TestASlotTellsANewCallFromOneThatItHasForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := New(Config{})
		mounted := mount(t.Context(), t, r, "desk", nil)
		mounted.End(nil)
		origin := func(via string, conn byte, sequence uint32) rpc.Origin {
			time.Sleep(time.Microsecond)
			call := &rpc.Call{Origin: rpc.Origin{Conn: rpc.ConnID{conn}, First: uint32(conn), Past: true, Fresh: 1}}
			c := r.Begin(t.Context(), call, via, nil)
			_, result := c.Sequence(SequenceArgs{Session: mounted.Session(), Sequence: sequence}, Sizes{})
			expect(t, "SEQUENCE", result, OK)
			c.End(nil)
			return call.Origin
		}
		const own = "gateway-100"
		origin(own, 1, 2)
		snapshot := mounted.session.slots[0]
		first := origin(own, 1, 3)
		if again := origin(own, 2, 3); again != first || first.Fresh == 0 || !first.Past {
			t.Errorf("a call has %+v, and its retransmission %+v", first, again)
		}
		mounted.session.slots[0] = snapshot
		if next := origin(own, 3, 3); next.First != first.First || next.Fresh <= first.Fresh {
			t.Errorf("a call has %+v, and its like after a return to a snapshot %+v", first, next)
		}
		if o := origin("", 4, 4); o.Fresh != 0 || o.Past {
			t.Errorf("another machine's call has %+v", o)
		}
		r = New(Config{})
		takenUp := origin(own, 5, 3)
		if takenUp.Fresh == 0 || takenUp.First == first.First {
			t.Errorf("a call has %+v, and its copy after a restart %+v", first, takenUp)
		}
		r.dropSession()
		if o := origin(own, 5, 3); o.First == takenUp.First {
			t.Errorf("a copy in a session that was dropped has the run %d again", o.First)
		}
	})
}
