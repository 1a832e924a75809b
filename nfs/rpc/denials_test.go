package rpc

import (
	"errors"
	"log/slog"
	"testing"

	"bfsd/nfs/denials"
)

func TestADeniedCallCountsUnderItsReason(t *testing.T) {
	for reason, r := range map[denials.Reason]rights{
		denials.Port:      {refusal: &denials.Error{Reason: denials.Port}},
		denials.LocalUser: {refusal: errors.New("the socket has no user")},
		denials.TLS:       {},
	} {
		s := NewServer(Limits{}, slog.New(slog.DiscardHandler))
		s.OfferTLS(TLS{Required: reason == denials.TLS})
		s.check(r, &Call{Proc: 1})
		if n := s.denials.Count(reason); n != 1 {
			t.Errorf("%v counts %d times, want 1", reason, n)
		}
		s.Close()
	}
}
