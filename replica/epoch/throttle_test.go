package epoch

import (
	"errors"
	"testing"
)

func TestOnlyAnOperatorThrottlesAndOnlyDuringAPlan(t *testing.T) {
	g := newGroup(t)
	by := func(o Operator) *SignedThrottle { return g.ledger.SignThrottle(4, o, g.signer(o)) }
	try := func(what string, s *SignedThrottle, want error, mib uint32) {
		t.Helper()
		if err := g.apply(0, Command{Throttle: s}); !errors.Is(err, want) || g.ledger.Throttle.MiB != mib {
			t.Errorf("%s: got %v and %+v, want %v and %d MiB/s", what, err, g.ledger.Throttle, want, mib)
		}
	}
	try("without a plan", by(g.operator), ErrOutdated, 0)
	g.must(g.propose(g.grow))
	try("by a stranger", by(Operator{g.operator.ID, g.newKey()}), ErrForbidden, 0)
	edited := by(g.operator)
	edited.Throttle.MiB = 1
	try("edited", edited, ErrForbidden, 0)
	first := by(g.operator)
	try("by the operator", first, nil, 4)
	try("replayed", first, ErrOutdated, 4)
	try("renewed", by(g.operator), nil, 4)
	g.must(g.propose(g.grow))
	try("replayed for the next plan", first, ErrOutdated, 0)
}
