package pbft

import (
	"testing"

	"bfsd/replica/wire"
)

func TestAClientGetsNoMoreThanItsSlots(t *testing.T) {
	c := newCluster(t, 1, nil, alice)
	last := wire.Slot(c.cfg.Slots - 1)
	c.request(c.keys.Request(alice, last+1, 1, 0, 0, []byte("beyond")), c.all()...)
	c.pass(10 * millisecond)
	c.request(c.keys.Request(alice, last, 2, 0, 0, []byte("last")), c.all()...)
	c.pass(10 * millisecond)
	c.mustAccept(alice, last, 2, "1:last") // the first operation that executes
	c.mustAgree(c.all()...)
}
