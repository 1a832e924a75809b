package pbft

import (
	"crypto/sha256"
	"iter"
	"slices"

	"bfsd/replica/auth"
	"bfsd/replica/wire"
)

// addContent adds a batch's content to a slot, with the bodies at hand.
func (c *Core) addContent(s *slot, d wire.Digest, content []byte, w *wire.Batch) *batch {
	if b, known := s.content(d); known {
		return b
	}
	b := newBatch(d, content, w, c.cfg.BatchBytes)
	s.contents = append(s.contents, b)
	if s.decided && s.decision == d || s.backed && s.digest == d || s.wanted == d {
		s.liftSizeLimit(d)
	}
	c.fill(b)
	return b
}

// fill adds missing bodies and authentications from the index, and reports whether all bodies are present.
func (c *Core) fill(b *batch) bool {
	for i, d := range b.digests {
		if b.requests[i] != nil && b.authentic[i] {
			continue
		}
		if h, ok := c.bodies.m[d]; ok {
			c.put(b, i, h.req, h.authentic)
		}
	}
	return b.missing == 0
}

// bodyArrived resumes the proposals that were waiting for a request, and reports whether there were any.
func (c *Core) bodyArrived(r *wire.Request, authentic bool, out *Effects) (wanted bool) {
	for s := range c.incomplete() {
		for _, b := range s.contents {
			for i, d := range b.digests {
				if d == r.Digest() {
					wanted = c.put(b, i, r, authentic) || wanted
				}
			}
		}
	}
	c.retryIncomplete(out)
	return wanted
}

// retryIncomplete retries accepting and executing the incomplete slots.
func (c *Core) retryIncomplete(out *Effects) {
	for s := range c.incomplete() {
		c.tryAccept(s, out)
	}
	c.tryExecute(out)
}

// incomplete iterates over the slots whose proposal or decision lacks content or authenticity.
func (c *Core) incomplete() iter.Seq[*slot] {
	return func(yield func(*slot) bool) {
		for s := range c.window.above(c.exec.last) {
			if (s.proposed && !s.accepted || s.decided && s.incomplete(s.decision) || s.incomplete(s.wanted)) && !yield(s) {
				return
			}
		}
	}
}

// isComplete reports whether no slot is incomplete.
func (c *Core) isComplete() bool {
	for range c.incomplete() {
		return false
	}
	return true
}

// fetchMissing fetches the missing contents of incomplete slots: from the primary for its proposals, from hint for
// others, and then, for each slot, from the other replicas in turn, so that a mute one does no harm. A large request may still be on
// its way from its client or a carrier. So the replica first waits for FetchDelay, or for as long as fetching takes if that is more:
// fetching it too early sends its bytes again over links that are already slow.
func (c *Core) fetchMissing(hint wire.ReplicaID, out *Effects) {
	if c.isComplete() {
		return
	}
	primary := c.primary(c.view)
	want := make([][]wire.Digest, c.n) // by replica to ask
	count, late, usual := 0, false, c.answerTime()
	for s := range c.incomplete() {
		if c.fetch.active && c.active && s.decided && !s.planned {
			continue // it needs no vote and cannot execute yet, and its bodies would crowd out the state
		}
		early := c.now < s.fetchAt || s.proposed && !s.planned && s.asks == 0 && c.now-s.since < usual
		if early && (s.asks > 0 || !c.needsVote(s)) || count >= wire.MaxDigests {
			continue
		}
		peer := hint
		switch {
		case s.asks > 0:
			peer = c.after(s.asked)
		case c.active && s.proposed && !s.planned && !s.decided && primary != c.me:
			peer = primary
			if _, told := s.content(s.digest); !told {
				peer = c.after(primary) // which has kept the whole batch back
			}
		}
		if peer == c.me || len(want[peer]) == 0 {
			var free bool
			if peer, free = c.free(peer, s.asks); !free {
				break
			}
		}
		if len(want[peer]) > 0 && usual == 0 {
			continue // the first answer is to come soon, and show how long others will take
		}
		late = late || s.asks > 0 && s.fetchAt > 0 && c.asked.at[s.asked] != 0
		s.asked = peer
		missing := c.missingOf(s, s.wanted, nil)
		if s.decided {
			missing = c.missingOf(s, s.decision, missing)
		} else if s.proposed {
			missing = c.missingOf(s, s.digest, missing)
		}
		want[s.asked] = append(want[s.asked], missing...)
		count += len(missing)
		c.status.fetched = c.now
		s.asks++
		s.fetchAt = c.now + max(c.cfg.FetchDelay<<min(s.asks, askDoublings), c.patience())
	}
	if late {
		c.asked.waits = min(c.asked.waits+1, waitDoublings)
	}
	for i := range want {
		c.ask(wire.ReplicaID(i), want[i], out)
	}
}

// needsVote reports whether a proposal seems to wait for this replica: others have accepted it, but after a while there is still no quorum,
// because a faulty one has acknowledged a request and is now silent; or the primary has kept the proposal from this replica, whose reply a
// client may need.
func (c *Core) needsVote(s *slot) bool {
	_, told := s.content(s.digest)
	return s.backed && !s.planned && c.pace.Overdue(&s.timing) &&
		(!told || !s.decided && count(s.prepares, c.view, s.digest) < c.cfg.quorum())
}

func (c *Core) missingOf(s *slot, d wire.Digest, want []wire.Digest) []wire.Digest {
	b, known := s.content(d)
	if !known {
		return append(want, d)
	}
	if b == nil || c.fill(b) || b.oversized {
		return want // oversized: a request that waits for it will time out and replace the primary
	}
	for i, r := range b.requests {
		if r == nil {
			want = append(want, b.digests[i])
		}
	}
	return want
}

// fetchAnswerBytes is the size of the answer to one FETCH-REQUEST, unless one body is larger: other messages wait behind it. The peer then
// asks for the rest.
const fetchAnswerBytes = 256 << 10

// onFetchRequest answers a peer, unless the answers of this status interval have taken as much as the largest frame.
func (c *Core) onFetchRequest(m *wire.FetchRequest, out *Effects) {
	if c.now-c.status.servedSince >= c.cfg.StatusInterval {
		c.status.servedSince = c.now
		clear(c.status.served)
	}
	if c.status.served[m.Replica] > wire.MaxFrame {
		return
	}
	var reqs []*wire.Request
	var batches [][]byte
	size, slots := 0, c.window.all()
	fits := func(bytes int) bool { return size == 0 || size+bytes <= fetchAnswerBytes }
	for _, d := range m.Digests {
		if r := c.bodies.get(d); r != nil {
			if !fits(r.Size()) {
				break
			}
			reqs = append(reqs, r)
			size += r.Size()
			if !r.Large(c.cfg.InlineBytes) { // f+1 replicas have vouched for it there, and its proposal will have the body
				c.onRequestAck(&wire.RequestAck{Replica: m.Replica, Client: r.Client, Slot: r.Slot, Number: r.Number, Digest: d}, out)
			}
		} else if i := slices.IndexFunc(slots, func(s *slot) bool { b, _ := s.content(d); return b != nil }); i >= 0 {
			b, _ := slots[i].content(d)
			batches = append(batches, b.content)
			size += len(b.content)
			for _, r := range b.requests { // a peer without the batch lacks most of its requests
				if r != nil && size+r.Size() <= fetchAnswerBytes && len(reqs) < wire.MaxDigests {
					reqs = append(reqs, r)
					size += r.Size()
				}
			}
		}
		if size >= fetchAnswerBytes || len(reqs) >= wire.MaxDigests {
			break
		}
	}
	c.status.served[m.Replica] += size + wire.PageSize*len(m.Digests) // looking up a digest takes time, too
	c.send(m.Replica, wire.NewRequestBody(c.me, reqs, batches), out)  // an empty one lets the peer ask others
}

// onRequestBody takes fetched contents, and drops those that no slot waits for.
func (c *Core) onRequestBody(m *wire.RequestBody, v auth.Verified, out *Effects) {
	c.answered(m.Replica, len(m.Bodies)+len(m.Batches) == 0)
	progress, size := false, 0
	for _, content := range m.Batches {
		progress = c.batchArrived(content) || progress
	}
	for i, r := range m.Requests() {
		size += r.Size()
		authentic := v.Authentic(i)
		cs := c.clients.get(r.Client, r.Slot) // nil: the client is unknown here; others may have ordered its request
		if cs != nil && r.Number > cs.last && (authentic && !c.isRead(r) || cs.vouchers(r.Number, r.Digest()) >= c.cfg.weak()) {
			if peer := slices.Index(cs.vouches, vouch{r.Number, r.Digest()}); c.admit(cs, r, false, out) && peer >= 0 {
				c.support(cs, wire.ReplicaID(peer), false, out)
			}
			c.enqueue(cs, out)
		}
		progress = c.bodyArrived(r, authentic, out) || progress
	}
	c.retryIncomplete(out)
	if progress {
		c.asked.waits = max(0, c.asked.waits-1)
	}
	c.askForRest(m.Replica, progress && (size >= fetchAnswerBytes/2 || len(m.Requests()) >= wire.MaxDigests), out)
	c.considerNewView(out) // condition A3 may hold
	c.propose(out)
}

// askForRest asks a peer again for the contents that did not fit into its answer. If there was room, it lacks the rest, or pretends to:
// each other peer is asked once.
func (c *Core) askForRest(peer wire.ReplicaID, full bool, out *Effects) {
	for s := range c.incomplete() {
		if s.asks > 0 && s.asked == peer {
			if full {
				s.asks = 0
			}
			if s.asks < c.n-1 {
				s.fetchAt = 0
			}
		}
	}
	c.fetchMissing(peer, out)
}

func (c *Core) batchArrived(content []byte) (wanted bool) {
	d := wire.Digest(sha256.Sum256(content))
	for s := range c.incomplete() {
		if (!s.proposed || s.digest != d) && (!s.decided || s.decision != d) && s.wanted != d {
			continue
		}
		if _, known := s.content(d); known {
			continue
		}
		if w, err := wire.DecodeBatch(content); err == nil {
			wanted = true
			c.addContent(s, d, content, w)
		}
	}
	return wanted
}
