package pbft

import (
	"testing"

	"bfsd/replica/pbft/internal/pacemaker"
	"bfsd/replica/wire"
)

func TestAdviceLeadsNobodyFarAheadOrOutOfDoubt(t *testing.T) {
	c := newCluster(t, 1, nil, alice)
	c.nodes[3].crash()
	c.nodes[3].forget(false, false)
	c.nodes[3].start()
	for id, want := range map[int]wire.View{2: 1, 3: 0} {
		core := c.nodes[id].core
		for range 3 {
			core.takeAdvice(pacemaker.Advice{Leave: pacemaker.Timeout}, new(Effects))
		}
		if core.view != want {
			t.Errorf("replica %d is in view %d, want %d", id, core.view, want)
		}
	}
}

// A core recovers at time 0, which must not be taken for "never".
func TestARecoveredPlanProvesItsRequestsAuthentic(t *testing.T) {
	core := New(newCluster(t, 1, nil, alice).cfg, Recovered{})
	core.setPlan(&wire.NewView{Plan: []wire.Digest{{1}}}, 0)
	if !core.window.peek(1).backed {
		t.Error("a planned batch needs this replica's own MACs")
	}
}
