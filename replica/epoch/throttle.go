package epoch

// Throttle asks front ends to write more slowly, so that a plan's newcomers catch up. It outlasts
// the signed change, as they do not vote at once. A front end that ignores it only delays them.
type Throttle struct {
	Version uint64 `json:"version"` // Ledger.Version
	Number  uint64 `json:"number"`  // counts the plan's throttles, so that none can be replayed
	MiB     uint32 `json:"mib"`     // per second and front end; 0: no limit
}

// SignedThrottle replaces the ledger's throttle.
type SignedThrottle struct {
	Throttle  Throttle `json:"throttle"`
	By        Operator `json:"by"`
	Signature []byte   `json:"signature"`
}

// SignThrottle signs the next throttle. signer must have the key of by.
func (l *Ledger) SignThrottle(mib uint32, by Operator, signer Signer) *SignedThrottle {
	t := l.nextThrottle(mib)
	return &SignedThrottle{Throttle: t, By: by, Signature: signer.Sign(message("throttle", t))}
}

func (l *Ledger) nextThrottle(mib uint32) Throttle {
	return Throttle{Version: l.Version, Number: l.Throttle.Number + 1, MiB: mib}
}

func (l *Ledger) throttle(at Context, s *SignedThrottle) error {
	switch {
	case !at.isOperator(s.By) || !s.By.signed(at.Cluster, message("throttle", s.Throttle), s.Signature):
		return ErrForbidden
	case l.Plan == nil || s.Throttle != l.nextThrottle(s.Throttle.MiB):
		return ErrOutdated
	}
	l.Throttle = s.Throttle
	return nil
}
