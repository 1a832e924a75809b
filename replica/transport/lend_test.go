package transport

import (
	"slices"
	"testing"

	"bfsd/internal/base/buffer"
)

// A release spoils a buffer, so its bytes show whether anybody still holds it.
func TestAQueueHoldsALentFrameUntilEveryPartHasLeft(t *testing.T) {
	lend := func(q *queue) (released func() bool) {
		in := buffer.Get(3 * partMax)
		clear(in.B)
		q.lend(in.B, in)
		in.Release()
		return func() bool { return slices.Max(in.B) != 0 }
	}
	q := newQueue(bounds{10, 1 << 20}, bounds{10, partMax})
	q.attach("old")
	released := lend(q)
	_, late, _ := q.take("old", nil, partMax)
	q.attach("new")
	for range 3 {
		_, p, _ := q.take("new", nil, partMax)
		p.in.Release()
	}
	if released() {
		t.Fatal("the frame is released while a replaced link writes a part")
	}
	late.in.Release()
	if !released() {
		t.Error("the frame has left, and is still held")
	}
	released = lend(q)
	q.detach("new")
	if !released() {
		t.Error("the frame was dropped, and is still held")
	}
}
