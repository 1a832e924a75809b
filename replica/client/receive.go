package client

import "bfsd/replica/wire"

// Receive handles a frame from a link. It is a transport.Handler, called concurrently by different links. Invalid
// replies are counted and ignored.
func (c *Client) Receive(from wire.Principal, frame []byte) { c.members.Load().receive(from, frame) }

func (c *membership) receive(from wire.Principal, frame []byte) {
	v, err := c.verifier.Verify(from, frame)
	if err != nil {
		c.counters.faulty(from)
		c.cfg.Log.Debug("message refused", "client", c.cfg.ID, "from", from, "err", err)
		return
	}
	if kind := v.Message().Kind(); kind == wire.KindPromise || kind == wire.KindLease || kind == wire.KindTrim {
		c.hearOfLease(v.Message().(wire.Sent))
		return
	}
	if m, ok := v.Message().(*wire.Reading); ok && c.slotAt(m.Slot) != nil {
		c.hearReading(m)
		return
	}
	if m, ok := v.Message().(*wire.Slots); ok {
		c.hearSlots(m)
		return
	}
	if m, ok := v.Message().(*wire.FetchRequest); ok {
		c.hearFetch(m)
		return
	}
	r, ok := v.Message().(*wire.Reply)
	if !ok || r.Client != c.cfg.ID || c.slotAt(r.Slot) == nil {
		c.counters.faulty(from)
		return
	}
	c.views.seen(r.Replica, r.View)
	c.progress.seen(r, c.now)
	if c.doubts(r.Replica) {
		c.silent.And(^(1 << r.Replica))
	}
	if r.Recall != 0 || r.Recalls != 0 {
		c.hearOfLease(r)
	}
	c.count(c.slotAt(r.Slot), r)
}

// count adds a reply to its call, and completes the call if that makes a quorum.
func (c *membership) count(s *slot, r *wire.Reply) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.in != c.id || c.over() {
		c.counters.count(&c.counters.LateReplies)
		return
	}
	if r.Number > s.number {
		c.later(s, r)
		return
	}
	if !s.open || r.Number < s.number {
		c.judgeLate(s, r)
		return
	}
	c.checkAsked(s.asked, r)
	s.vote(r, c.quorum())
	if s.asks {
		s.wake()
		return
	}
	if lacks := s.votes.missing(c.quorum(), s.replier); lacks == wantNothing {
		c.complete(s)
	} else if lacks != wantReplies {
		s.wake()
	}
}

// complete ends a call with the result that a quorum agrees on.
func (c *membership) complete(s *slot) {
	r := s.votes.agreed(c.quorum())
	out := s.votes.outcome(r, c.f)
	out.Result, _ = s.votes.result(r.Digest)
	s.digested = s.votes.digested(r.Digest)
	out.Watch = s.watch
	c.judge(s, r, &out)
	s.open, s.result, s.complete = false, out, true
	s.wake()
}

// settle completes a call that lacks nothing but a description of its effects.
func (c *membership) settle(s *slot) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.votes.settled = true
	if s.open && s.votes.missing(c.quorum(), s.replier) == wantNothing {
		c.complete(s)
	}
}

// vote counts a reply. The replier that was asked again may have read a later state. So its first vote stands while a quorum agrees,
// and only the result is taken from the new reply. An ordered reply may be one more to the first request.
func (s *slot) vote(r *wire.Reply, quorum int) {
	s.votes.reading &^= 1 << r.Replica
	if s.votes.asked && r.Replica == s.replier && r.ReadOnly {
		s.votes.asked = false
		if of := s.votes.agreed(quorum); of != nil {
			if mine := &s.votes.reads[r.Replica]; r.Full && r.Digest == of.Digest && mine.Digest == of.Digest {
				mine.Full, mine.Result = true, r.Result
			}
			return
		}
	}
	s.votes.add(r)
}

// wake tells the call's goroutine to look at the votes.
func (s *slot) wake() {
	select {
	case s.nudge <- struct{}{}:
	default:
	}
}
