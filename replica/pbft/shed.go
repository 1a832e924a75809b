package pbft

import (
	"slices"

	"bfsd/replica/wire"
)

// The window and the old slots may have hundreds of large requests, and only a peer that lags needs
// those that have committed. So if the log can give their pages back (Logged), stubs take their places.
// A stub stays in its batch: the index of bodies has none, so no other batch and no client's slot gets one.

// onLogged notes where the log has the pages of a batch.
func (c *Core) onLogged(ev Logged) {
	s := c.window.peek(ev.Seq)
	if s == nil {
		return
	}
	if b, _ := s.content(ev.Batch); b != nil && b.missing == 0 {
		b.place(ev.Runs)
	}
}

func hasPages(r *wire.Request) bool { return r != nil && len(r.Pages().Digests) > 0 }

// place gives each request with pages its run.
func (b *batch) place(runs []wire.Run) {
	if len(runs) == 0 || len(runs) != countFunc(b.requests, hasPages) {
		return
	}
	b.runs = make([]wire.Run, len(b.requests))
	for i, r := range b.requests {
		if hasPages(r) {
			b.runs[i], runs = runs[0], runs[1:]
		}
	}
}

// runBytes bounds what the runs of a slot take in the log.
func (s *slot) runBytes() (bytes int) {
	for _, b := range s.contents {
		if b.runs != nil {
			bytes += b.bytes
		}
	}
	return bytes
}

// logPages records an adopted batch with pages before it executes, not only before its checkpoint,
// so that the service gets their runs.
func (c *Core) logPages(s *slot, b *batch, out *Effects) {
	if !b.logged && slices.ContainsFunc(b.requests, hasPages) {
		c.persistBatch(recordContent, wire.PreparedEntry{Seq: s.seq, Digest: b.digest}, b, out)
	}
}

// shed replaces the large requests of a batch that has executed and committed.
func (c *Core) shed(s *slot, out *Effects) {
	b, _ := s.content(s.decision)
	if b == nil || b.runs == nil {
		return
	}
	for i, r := range b.requests {
		if !hasPages(r) || !r.Large(c.cfg.InlineBytes) || r.ReadOnly() || c.usedElsewhere(r.Digest()) {
			continue
		}
		b.requests[i] = r.Stub(b.runs[i])
		c.bodies.forget(r.Digest())
		out.add(Release{Request: r})
	}
}

// usedElsewhere reports whether a request waits in its client's slot, or has several places in batches.
func (c *Core) usedElsewhere(d wire.Digest) bool {
	places := 0
	for s := range c.window.above(0) {
		for _, b := range s.contents {
			places += countFunc(b.requests, func(r *wire.Request) bool { return r != nil && !r.IsStub() && r.Digest() == d })
		}
	}
	return places > 1 || c.bodies.m[d].uses&(inSlot|inOldBatch) != 0
}

// hasStubs reports whether a batch cannot execute again. It would have to after the repair of a
// corrupt state. The replica then trusts its log no further, and fetches the next checkpoint, too
// (checkBehind).
func (b *batch) hasStubs() bool {
	return b.runs != nil && slices.ContainsFunc(b.requests, (*wire.Request).IsStub)
}

// findBody returns a request or its stub; nil if this replica has neither.
func (c *Core) findBody(d wire.Digest, slots []*slot) *wire.Request {
	if r := c.bodies.get(d); r != nil {
		return r
	}
	for _, s := range slots {
		for _, b := range s.contents {
			if b.runs == nil {
				continue
			}
			if i := slices.Index(b.digests, d); i >= 0 && b.requests[i] != nil {
				return b.requests[i]
			}
		}
	}
	return nil
}

// sendBodies sends a message with requests, at once if all are whole.
func (c *Core) sendBodies(e SendLogged, out *Effects) {
	if !slices.ContainsFunc(e.Requests, (*wire.Request).IsStub) {
		c.send(e.To, e.Build(e.Requests), out)
		return
	}
	e.Requests = slices.Clone(e.Requests)
	out.add(e)
}

// Oldest is the lowest batch of which the core may still have stubs.
func (c *Core) Oldest() wire.Seq {
	if len(c.window.old) > 0 {
		return c.window.old[0].seq
	}
	return c.window.low + 1
}
