package pbft

import (
	"testing"

	"bfsd/replica/wire"
)

// neverIdle is a scene whose COMMITs are so late that a batch is open at each tick.
func neverIdle(t *testing.T) *scene {
	s := newScene(t, 1)
	s.delay(200*millisecond, func(e envelope) bool { return e.is(wire.KindCommit) })
	s.call(millisecond, 0)
	return s
}

// expectPause checks how many configured timeouts a mute primary would cost.
func (s *scene) expectPause(timeouts int64) {
	s.tb.Helper()
	core := s.nodes[3].core
	if got := s.nodes[3].timeout(); got != timeouts*core.cfg.ViewChangeTimeout {
		s.tb.Errorf("the timeout is %d ms, want %d times the configured one", got/millisecond, timeouts)
	}
}

func TestARefusalDoublesNoTimeout(t *testing.T) {
	s := neverIdle(t)
	s.leave(0)
	s.request(s.partial(mallory, 1, 1), 1)
	s.mustReach(2, 50*millisecond)
	s.expectPause(1)
}

func TestABusyGroupReturnsToItsTimeout(t *testing.T) {
	s := neverIdle(t)
	s.leave(0, 1)
	s.expectPause(2)
	for range 6 {
		s.call(millisecond, 2)
		s.wait(50 * millisecond)
	}
	s.expectPause(1)
}
