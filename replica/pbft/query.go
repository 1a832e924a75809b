package pbft

import (
	"slices"

	"bfsd/replica/wire"
)

// read is a read-only operation. Its reply waits until the state it read has committed (TOCS §5, read-only operations),
// unless a tentative reply will do. Clients wait for 2f+1 matching replies.
type read struct {
	id     uint64
	req    *wire.Request
	at     wire.Seq // it read the state after this batch
	done   bool
	result wire.Result
	early  bool // waits to run: the state is below the read floor
	told   bool // its client has got READING for the last copy of the request
}

// raiseReadFloor makes later reads see at least the state after batch seq, because clients may have replies of this
// replica that depend on it. A completed write and a read, with 2f+1 replies each, share a correct replica, and that
// replica must show the write to the read. So after a rollback, a restart, or a state transfer to an older state, reads
// wait until execution is back where it was. A NEW-VIEW lowers the floor to the end of its plan, but not below what had committed: no
// client had accepted the batches that it leaves out.
func (c *Core) raiseReadFloor(seq wire.Seq) { c.exec.readFloor = max(c.exec.readFloor, seq) }

const (
	// readsMax bounds the requests and results of the reads that wait, in bytes.
	readsMax = 64 << 20
	// readsAtOnce bounds the reads that one event runs, and so the results that exist before readsMax can apply. A Tick runs more.
	readsAtOnce = 64
)

// runEarlyReads runs the reads that waited for the floor.
func (c *Core) runEarlyReads(out *Effects) {
	if !c.Readable() {
		return
	}
	for i, ran := 0, 0; i < len(c.reads) && ran < readsAtOnce; i++ {
		if q := &c.reads[i]; q.early {
			q.early, q.id, q.at = false, c.id(), c.exec.last
			out.add(Query{ID: q.id, Request: q.req, Whole: c.wantsWhole(q.req)})
			ran++
		}
	}
}

// query executes a read-only request at once. A slot has one read at a time, so a newer request replaces the previous one.
func (c *Core) query(r *wire.Request, out *Effects) {
	if i := slices.IndexFunc(c.reads, func(q read) bool { return q.req.Client == r.Client && q.req.Slot == r.Slot }); i >= 0 {
		if c.reads[i].req.Number > r.Number {
			return
		}
		if q := &c.reads[i]; !q.early && !q.done && q.req.Digest() == r.Digest() {
			q.told = false // it keeps its state, which is that of the others' replies
			return
		}
		c.reads = slices.Delete(c.reads, i, i+1)
	}
	c.reads = append(c.reads, read{req: r, early: true})
	c.shedReads()
	c.runEarlyReads(out)
}

// tickReads tells clients of the reads that wait for the disk. On a fast one most end before a Tick.
func (c *Core) tickReads(out *Effects) {
	for i := range c.reads {
		if q := &c.reads[i]; !q.early && !q.done && !q.told {
			q.told = true
			to := q.req.Client.Principal()
			out.add(Send{To: to, Msg: &wire.Reading{Replica: c.me, Slot: q.req.Slot, Number: q.req.Number}})
		}
	}
}

func (q *read) bytes() int { return q.req.Size() + len(q.result.Bytes) }

func (c *Core) readBytes() (bytes int) {
	for i := range c.reads {
		bytes += c.reads[i].bytes()
	}
	return bytes
}

// shedReads keeps the reads within their bounds. The client that holds most of what is short loses its newest read, and retransmits:
// otherwise a faulty client could keep the others from reading.
func (c *Core) shedReads() {
	for len(c.reads) > c.cfg.QueriesHeld || c.readBytes() > readsMax {
		held, most, loser := make(map[wire.ClientID]int), 0, 0
		for i := range c.reads {
			q := &c.reads[i]
			if held[q.req.Client]++; len(c.reads) <= c.cfg.QueriesHeld {
				held[q.req.Client] += q.bytes()
			}
			if held[q.req.Client] >= most {
				most, loser = held[q.req.Client], i
			}
		}
		c.reads = slices.Delete(c.reads, loser, loser+1)
	}
}

func (c *Core) onQueried(ev Queried, out *Effects) {
	i := slices.IndexFunc(c.reads, func(q read) bool { return !q.early && q.id == ev.ID })
	if i < 0 {
		return // replaced, shed or undone meanwhile
	}
	q := &c.reads[i]
	switch q.result = ev.Result; {
	case ev.Again:
		q.early = true
		c.runEarlyReads(out)
	case !ev.OK:
		r := q.req
		c.reads = slices.Delete(c.reads, i, i+1)
		if cs := c.clients.get(r.Client, r.Slot); cs != nil {
			c.orderRequest(cs, r, !c.fetch.wanted, out) // all have it, and see how long the primary takes
		}
	case c.mayAnswerTentatively(q):
		c.answerRead(q, out)
		c.reads = slices.Delete(c.reads, i, i+1)
	default:
		q.done = true
		c.flushCommits(out) // reads wait for COMMITs at all replicas: do not hold this one's back
		c.releaseReads(out)
		c.shedReads()
	}
}

// mayAnswerTentatively reports whether a read may be answered, with the number of its state, before that state has
// committed. Replies of different states do not match, so this helps only when the replicas are probably in one state.
// A client whose replies did not match asks for the full result.
func (c *Core) mayAnswerTentatively(q *read) bool {
	return q.at == c.exec.last && c.order.newest <= q.at && !q.req.Full() && c.active && !c.cfg.NoTentative
}

// releaseReads answers the reads whose state has committed.
func (c *Core) releaseReads(out *Effects) {
	c.reads = slices.DeleteFunc(c.reads, func(q read) bool {
		ready := q.done && q.at <= c.exec.committed
		if ready {
			c.answerRead(&q, out)
		}
		return ready
	})
}

// wantsWhole reports whether this replica sends the read's result in full, even if it is large.
func (c *Core) wantsWhole(r *wire.Request) bool {
	return r.Full() || r.Replier == c.me || c.cfg.NoDigestReplies
}

func (c *Core) answerRead(q *read, out *Effects) {
	r := &wire.Reply{
		View: c.replyView(q.at), Seq: q.at, Client: q.req.Client, Slot: q.req.Slot, Number: q.req.Number, Replica: c.me,
		Tentative: q.at > c.exec.committed, ReadOnly: true, Digest: q.result.Digest,
	}
	if small := q.result.Bytes != nil && len(q.result.Bytes) <= c.cfg.DigestReplyBytes; small || c.wantsWhole(q.req) {
		r.Full, r.Result, r.Labels = true, q.result.Bytes, q.result.Labels
	}
	out.add(Reply{Client: q.req.Client, Reply: r})
}

// repeatReads runs the held reads again after a rollback, which undid the state they read.
func (c *Core) repeatReads(out *Effects) {
	for i := range c.reads {
		q := &c.reads[i]
		if q.done && q.at <= c.exec.committed {
			continue
		}
		q.id, q.done, q.result, q.early = 0, false, wire.Result{}, true
	}
	c.runEarlyReads(out)
}
