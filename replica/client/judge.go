package client

import (
	"slices"

	"bfsd/replica/lease"
	"bfsd/replica/wire"
)

// decision is one of the replies that gave a call its result. It is kept for a while to check late replies as well: the slowest replica is
// never part of the quorum, and could otherwise lie unnoticed.
type decision struct {
	wire.Reply          // without its bytes
	asked      replicas // for the result

	watch  *lease.Watch // nil: the client has no use for it
	result lease.Result
}

// compare counts one reply as matching or not.
func (c *Client) compare(d *decision, r *wire.Reply) {
	if d.watch != nil {
		d.watch.Count(r, &d.result)
	}
	k := &c.counters
	of := &k.Replicas[r.Replica]
	switch {
	case r.Digest == d.Digest:
		k.count(&of.Matched)
	case r.ReadOnly != d.ReadOnly: // an ordered and a read-only reply cannot be compared
	case r.ReadOnly:
		k.count(&of.ReadsDiffered)
	case !r.Tentative || r.View == d.View && r.Seq == d.Seq: // a tentative reply from elsewhere may have been rolled back
		k.count(&of.Contradicted)
	}
}

// judge compares all replies to a call with its result, and keeps the decision for late ones.
func (c *Client) judge(s *slot, result *wire.Reply, out *Outcome) {
	d := decision{Reply: *result, asked: s.asked, watch: out.Watch}
	if d.watch != nil {
		d.result = lease.Result{Digest: d.Digest, Ordered: out.Ordered, At: out.At, Effects: slices.Clone(out.Effects)}
	}
	d.Result, d.Labels, d.Effects = nil, nil, nil // each would keep the whole frame
	for i := range s.votes.ordered {
		for _, v := range []*vote{&s.votes.ordered[i], &s.votes.reads[i]} {
			if v.cast {
				c.compare(&d, &v.Reply)
			}
		}
	}
	s.keep(d)
}

// decisionsMax bounds a slot's decisions.
const decisionsMax = 32

// keep adds a decision. The one before it stays, and older ones whose watches needed a late reply.
func (s *slot) keep(d decision) {
	quorum := 2*((len(s.votes.ordered)-1)/3) + 1
	if i := len(s.decisions) - 2; i >= 0 {
		switch w := s.decisions[i].watch; {
		case w == nil || !w.Short(quorum):
			s.decisions = slices.Delete(s.decisions, i, i+1)
		case len(s.decisions) == decisionsMax:
			s.decisions = slices.Delete(s.decisions, 0, 1)
		}
	}
	s.decisions = append(s.decisions, d)
}

// judgeLate checks a reply to an earlier call.
func (c *membership) judgeLate(s *slot, r *wire.Reply) {
	c.counters.count(&c.counters.LateReplies)
	for i := range s.decisions {
		if d := &s.decisions[i]; d.Number == r.Number {
			asked := d.asked
			if r.Number == s.number {
				asked = s.asked // requests may have left after the result came
			}
			c.checkAsked(asked, r)
			c.compare(d, r)
			return
		}
	}
}
