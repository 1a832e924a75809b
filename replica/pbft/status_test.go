package pbft

import (
	"testing"

	"bfsd/replica/wire"
)

// On a slow link the first answer is still on its way, and more copies would only delay it.
func TestAnUnchangedStatusIsAnsweredEverLessOften(t *testing.T) {
	const asked = 100
	core := newCluster(t, 1, nil, alice).nodes[0].core
	answered := 0
	for range asked {
		core.now += core.cfg.StatusInterval
		if core.answers(&wire.Status{Replica: 3}) {
			answered++
		}
	}
	if answered < 2 || answered > asked/2 {
		t.Errorf("%d of %d equal STATUS messages are answered", answered, asked)
	}
}
