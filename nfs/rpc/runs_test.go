package rpc

import (
	"testing"
	"testing/synctest"
	"time"

	"bfsd/fsstate/fsop"
)

// joined returns a connection from a port, whose client has read the reply to its first call.
func joined(runs *runTable, port uint16, first Call) *conn {
	c := &conn{id: ConnID{seriesAt: byte(port)}}
	c.id.setPort(port)
	runs.join(c, &first)
	c.origins.received = true
	runs.leave(c, true)
	return c
}

func laterRun(c, than *conn) bool { return fsop.Conn(c.id).LaterRunThan(fsop.Conn(than.id)) }

func TestAClientThatKeepsItsPortMayRetransmitForTwoMinutes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var runs runTable
		first := joined(&runs, 700, Call{XID: 1})
		for i, want := range []bool{false, false, true} {
			time.Sleep(50 * time.Second) // simulated
			if got := laterRun(joined(&runs, 700, Call{XID: 1}), first); got != want {
				t.Errorf("connection %d is of a later run: %t", i, got)
			}
		}
	})
}

func TestOnlyTheSameFirstCallContinuesASeries(t *testing.T) {
	var runs runTable
	first := joined(&runs, 1, Call{XID: 1})
	for _, other := range []Call{{XID: 2}, {XID: 1, Proc: 1}, {XID: 1, Args: []byte{1}}, {XID: 1, Cred: Credential{UID: 1}}} {
		if laterRun(joined(&runs, 2, other), first) {
			t.Errorf("%+v is of a later run", other)
		}
	}
	second := joined(&runs, 2, Call{XID: 1})
	if !laterRun(second, first) || laterRun(first, second) {
		t.Errorf("the runs are %x and %x", first.id, second.id)
	}
}

func TestOldSeriesAreForgotten(t *testing.T) {
	var runs runTable
	for xid := range uint32(3 * seriesMax) {
		joined(&runs, 1, Call{XID: xid})
	}
	if n := len(runs.newer) + len(runs.older); n > 2*seriesMax {
		t.Errorf("%d series are kept", n)
	}
}
