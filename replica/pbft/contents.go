package pbft

import (
	"crypto/sha256"
	"iter"
	"slices"

	"bfsd/replica/auth"
	"bfsd/replica/internal/missing"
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

// bodyArrived resumes the proposals that were waiting for a request.
func (c *Core) bodyArrived(r *wire.Request, authentic bool, out *Effects) {
	for s := range c.incomplete() {
		for _, b := range s.contents {
			for i, d := range b.digests {
				if d == r.Digest() {
					c.put(b, i, r, authentic)
				}
			}
		}
	}
	c.retryIncomplete(out)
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

// onFetchRequest answers a peer, unless the answers of this status interval have taken as much as the largest frame.
// A question that begins with the null digest is for small requests only, and gets no empty answer.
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
	size, slots := 0, c.window.naming(m.Digests)
	fits := func(bytes int) bool { return size == 0 || size+bytes <= missing.AnswerBytes }
	onlySmall := len(m.Digests) > 0 && m.Digests[0] == wire.NullDigest
	for _, d := range m.Digests {
		if r := c.findBody(d, slots); r != nil {
			if !fits(r.Size()) || onlySmall && r.Large(c.cfg.InlineBytes) {
				break
			}
			reqs = append(reqs, r)
			size += r.Size()
			if onlySmall && c.active { // the backup will accept it (attested.go), and the proposal will have the body
				c.onRequestAck(&wire.RequestAck{Replica: m.Replica, Client: r.Client, Slot: r.Slot, Number: r.Number, Digest: d}, out)
			}
		} else if i := slices.IndexFunc(slots, func(s *slot) bool { b, _ := s.content(d); return b != nil }); i >= 0 {
			b, _ := slots[i].content(d)
			batches = append(batches, b.content)
			size += len(b.content)
			for _, r := range b.requests { // a peer without the batch lacks its small requests
				if r != nil && !r.Large(c.cfg.InlineBytes) && size+r.Size() <= missing.AnswerBytes && len(reqs) < wire.MaxDigests {
					reqs = append(reqs, r)
					size += r.Size()
				}
			}
		}
		if size >= missing.AnswerBytes || len(reqs) >= wire.MaxDigests {
			break
		}
	}
	c.status.served[m.Replica] += size + wire.PageSize*len(m.Digests) + sha256.Size*len(c.window.old) // the search takes time, too
	if size > 0 || !onlySmall {
		me := c.me // an empty answer lets the peer ask others
		build := func(whole []*wire.Request) wire.Message { return wire.NewRequestBody(me, whole, batches) }
		c.sendBodies(SendLogged{To: m.Replica, Requests: reqs, Build: build}, out)
	}
}

// onRequestBody takes fetched contents, and drops those that no slot waits for.
func (c *Core) onRequestBody(m *wire.RequestBody, v auth.Verified, out *Effects) {
	batches := make([]wire.Digest, len(m.Batches))
	for i, content := range m.Batches {
		batches[i] = sha256.Sum256(content)
		c.batchArrived(batches[i], content)
	}
	c.missing.Answered(c.now, m, batches)
	for i, r := range m.Requests() {
		authentic := v.Authentic(i)
		cs := c.clients.get(r.Client, r.Slot) // nil: the client is unknown here; others may have ordered its request
		if cs != nil && r.Number > cs.last && (authentic && !c.isRead(r) || cs.vouchers(r.Number, r.Digest()) >= c.cfg.weak()) {
			if peer := slices.Index(cs.vouches, vouch{r.Number, r.Digest()}); c.admit(cs, r, false, out) && peer >= 0 {
				c.support(cs, wire.ReplicaID(peer), false, out)
			}
			c.enqueue(cs, out)
		}
		c.bodyArrived(r, authentic, out)
	}
	c.retryIncomplete(out)
	c.fetchMissing(out)
	c.considerNewView(out) // condition A3 may hold
	c.propose(out)
}

func (c *Core) batchArrived(d wire.Digest, content []byte) {
	for s := range c.incomplete() {
		if (!s.proposed || s.digest != d) && (!s.decided || s.decision != d) && s.wanted != d {
			continue
		}
		if _, known := s.content(d); known {
			continue
		}
		if w, err := wire.DecodeBatch(content); err == nil {
			c.addContent(s, d, content, w)
		}
	}
}
