package replica

import (
	"testing"

	"bfsd/replica/config"
)

// A service is made from cluster.toml. Editing that file must not change what a log without a checkpoint replays to.
func TestALogBeginsWithTheStateOfItsFirstStart(t *testing.T) {
	configured := "the first cluster.toml"
	g := stoppedGroup(t, config.OS, 128)
	g.service = func() Service {
		s := newToyService()
		s.ops = []string{configured}
		return s
	}
	for i := range g.nodes {
		g.start(i)
	}
	c := g.client()
	invoke(t, c, "an operation", false)
	g.awaitEqual()
	configured = "an edited cluster.toml"
	for i := range g.nodes {
		g.stop(i)
		g.start(i)
		g.awaitEqual()
	}
	if first := g.nodes[0].node.service.(*completed).Service.(*toyService).ops[0]; first != "the first cluster.toml" {
		t.Errorf("the log begins with %q", first)
	}
	if result := invoke(t, c, "another", false); result != "3: another" {
		t.Errorf("the result is %q", result)
	}
}
