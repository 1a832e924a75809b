package pacemaker

import "bfsd/replica/wire"

// fetchShare is how long a primary may take to fetch a large request, as a share of the timeout. It
// first waits for the client's copy, and may then ask a faulty replica.
const fetchShare = 4

// Bulk describes a request that is too large for a sample. The zero value is a sample.
type Bulk struct {
	Bytes int  // its size and its work
	Apart bool // its body does not travel with proposals
}

// allowance is the time beyond the tolerance that a primary gets for a request.
func (p *Pacemaker) allowance(b Bulk) int64 {
	if b.Bytes == 0 {
		return 0
	}
	if b.Apart {
		return max(int64(p.cfg.F)*p.cfg.Timeout/fetchShare, p.delays.strain)
	}
	return max(p.workTime(b.Bytes), p.delays.strain)
}

// Neglected reports whether the primary should have proposed a large request by now, if it has that
// request. Only VOUCHes can settle whether it has.
func (p *Pacemaker) Neglected(came int64) bool {
	at := p.core.Progress()
	if at.Proposed >= min(at.High, at.Committed+wire.Seq(p.cfg.BatchWindow)) {
		return p.answer(false)
	}
	due := max(came, p.pace.since, p.pace.busyUntil) + 3*p.pace.effort + max(p.slack(), p.delays.strain)
	return p.answer(at.Now > due)
}
