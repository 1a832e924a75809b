package lease

import (
	"testing"

	"bfsd/replica/wire"
)

// Replica 0 has executed a change tentatively as batch 5, and the faulty replica 1 says the same. A view
// change has undone that, and the change has committed as batch 7.
func TestEqualDescriptionsOfAnUndoneExecutionDoNotCount(t *testing.T) {
	undone := &wire.Reply{Seq: 5, Tentative: true, Following: wire.Following{Effects: []byte("after batch 4")}}
	final := &wire.Reply{View: 1, Seq: 7, Following: wire.Following{Effects: []byte("after batch 6")}}
	at, effects := Agreed([]*wire.Reply{undone, undone, final, final}, 1)
	if at != (Place{Seq: 7}) || string(effects) != "after batch 6" {
		t.Errorf("the cache takes the effects %q at batch %d, want those of batch 7", effects, at.Seq)
	}
}
