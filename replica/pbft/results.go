package pbft

import "bfsd/replica/wire"

// The client table has the last result of each slot, for a client that has missed it. Large results come from reads that had to be
// ordered. Kept for good, they would take a MiB for each slot of each client. So the state has only their digests
// (wire.ElidedResult), and the core has the latest ones. A client that comes too late reads again under a new number.

// resultsMax bounds the large results in the client table, in bytes.
const resultsMax = 32 << 20

// largeResults lists the large results that the client table may still have.
type largeResults struct {
	list  []largeResult // oldest first
	bytes int
}

type largeResult struct {
	cs     *clientSlot
	number uint64
	size   int
}

// isLarge reports whether a result may be forgotten.
func (c *Core) isLarge(result []byte) bool {
	return c.cfg.KeptResultBytes > 0 && len(result) > c.cfg.KeptResultBytes
}

// keepResult makes a result that of its slot's last request.
func (c *Core) keepResult(cs *clientSlot, result []byte, d wire.Digest) {
	cs.result, cs.digest, cs.answered = result, d, true
	if !c.isLarge(result) {
		return
	}
	l := &c.results
	l.list, l.bytes = append(l.list, largeResult{cs, cs.last, len(result)}), l.bytes+len(result)
	for l.bytes > resultsMax {
		oldest := l.list[0]
		if l.list, l.bytes = l.list[1:], l.bytes-oldest.size; oldest.cs.last == oldest.number {
			c.elide(oldest.cs)
		}
	}
}

// elide forgets a slot's result if that is large.
func (c *Core) elide(cs *clientSlot) {
	if c.isLarge(cs.result) {
		cs.result = wire.ElidedResult(cs.digest)
	}
}

// restoreReplies sets the executed requests and replies from a state's client table.
func (c *Core) restoreReplies(replies []ClientReply, seq wire.Seq) {
	c.results = largeResults{}
	for _, cs := range c.clients.all {
		cs.last, cs.lastSeq, cs.result, cs.answered, cs.told = 0, 0, nil, false, toldNothing
	}
	for _, r := range replies {
		cs := c.clients.ordered(r.Client, r.Slot)
		cs.last, cs.lastSeq = r.Number, seq
		c.keepResult(cs, r.Result, wire.ResultDigest(r.Result))
	}
}

// resendReply answers a request that executed before, or was overtaken: then the reply is that to the later one, and tells the
// client to stop waiting (client/overtaken.go). If the service has not answered yet, onExecuted will. A reply that came with a
// stored or fetched state waits until its view is known (caughtup.go).
func (c *Core) resendReply(cs *clientSlot, number uint64, repeated, replier bool, out *Effects) {
	if !cs.answered || (cs.lastSeq <= c.exec.base && !c.baseDated()) {
		return
	}
	full := number == cs.last && (repeated || replier)
	d, elided := wire.ParseElidedResult(cs.result)
	if !elided || c.cfg.KeptResultBytes == 0 {
		c.reply(cs, cs.last, cs.lastSeq, wire.Result{Bytes: cs.result, Digest: cs.digest}, full, out)
		return
	}
	m := c.newReply(cs, cs.last, cs.lastSeq, d)
	out.add(Reply{Client: cs.client, Reply: m}) // another replica may still have the bytes
	if number == cs.last && repeated {          // if none has, f+1 say that it was overtaken
		out.add(Reply{Client: cs.client, Reply: c.newReply(cs, cs.last+1, cs.lastSeq, wire.NullDigest)})
	}
}

// reply answers a client: the designated replier sends the result, the others its digest (TOCS §5, digest replies).
func (c *Core) reply(cs *clientSlot, number uint64, seq wire.Seq, result wire.Result, full bool, out *Effects) {
	if !c.clients.serves(cs.slot) { // a reply would tell the client that the slot is in service
		return
	}
	r := c.newReply(cs, number, seq, result.Digest)
	if c.sendsResult(result.Bytes, full) {
		r.Full, r.Result = true, result.Bytes
	}
	out.add(Reply{Client: cs.client, Reply: r})
}

func (c *Core) newReply(cs *clientSlot, number uint64, seq wire.Seq, d wire.Digest) *wire.Reply {
	return &wire.Reply{
		View: c.replyView(seq), Seq: seq, Client: cs.client, Slot: cs.slot, Number: number, Replica: c.me,
		Tentative: seq > c.exec.committed, Digest: d,
	}
}

// sendsResult reports whether a reply has the result itself. full: the client wants it from this replica.
func (c *Core) sendsResult(result []byte, full bool) bool {
	return full || c.cfg.NoDigestReplies || len(result) <= c.cfg.DigestReplyBytes
}
