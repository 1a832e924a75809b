package pbft

import (
	"cmp"
	"crypto/subtle"
	"slices"

	"bfsd/replica/wire"
)

// A certificate needs its voters' Q entries in a view change (A2), and a crash can lose lazy ones.
// So its holder stores the votes' cookies, and gives them back with the batch.

// keepCookies records the cookies of a new certificate, whatever this replica's own settings are.
func (c *Core) keepCookies(s *slot, out *Effects) {
	counts := func(v vote) bool { return v.cookie != wire.MAC{} && v.view == c.view && v.digest == s.digest }
	if !slices.ContainsFunc(s.prepares, counts) {
		return
	}
	s.cookies = &cookieFields{Entry: s.p, Cookies: make([]wire.MAC, c.n)}
	for id, v := range s.prepares {
		if counts(v) {
			s.cookies.Cookies[id] = v.cookie
		}
	}
	c.persist(s.seq, s.cookies.record, out)
}

// certificates lists those that have cookies, also beyond the window, by number.
func (c *Core) certificates() (all []*cookieFields) {
	for s := range c.window.above(0) {
		if s.cookies != nil {
			all = append(all, s.cookies)
		}
	}
	for _, r := range c.late {
		if f, ok := r.fields.(*cookieFields); ok {
			all = append(all, f)
		}
	}
	slices.SortStableFunc(all, func(a, b *cookieFields) int { return cmp.Compare(a.Entry.Seq, b.Entry.Seq) })
	return all
}

// lacksVote reports whether a VIEW-CHANGE should have a vote of its sender, and has not. The latest
// NEW-VIEW settles the certificates of earlier views (evidence.go).
func (c *Core) lacksVote(m *wire.ViewChange, e wire.PreparedEntry) bool {
	settled := c.vc.latest != nil && e.View < c.vc.latest.View
	covered := e.View < m.View && e.Seq > m.Stable && e.Seq <= m.Stable+wire.MaxWindow
	return covered && !settled && !conditionA2([]*wire.ViewChange{m}, 0, e)
}

// remind sends a peer the next votes that its VIEW-CHANGE lacks. Only its next one can show that
// they have arrived, so each goes once in a view.
func (c *Core) remind(peer wire.ReplicaID, out *Effects) {
	vc, done, bytes := c.vc.received[peer], &c.vc.reminded[peer], 0
	if vc == nil {
		return
	}
	for _, f := range c.certificates() {
		e, cookie := f.Entry, f.Cookies[peer]
		if bytes >= retransmittedBytes || e.Seq <= *done || cookie == (wire.MAC{}) || !c.lacksVote(vc, e) {
			continue
		}
		m := &wire.Remind{Replica: c.me, View: e.View, Seq: e.Seq, Cookie: cookie}
		var reqs []*wire.Request
		m.Content, reqs = c.loggedBatch(e)
		if m.Content == nil {
			continue
		}
		for _, r := range reqs {
			bytes += r.BodySize()
		}
		*done = e.Seq
		build := func(whole []*wire.Request) wire.Message {
			if len(whole) < len(reqs) {
				return nil
			}
			for _, r := range whole {
				m.Bodies = append(m.Bodies, r.Body())
			}
			return m
		}
		c.sendBodies(SendLogged{To: peer, Requests: reqs, Build: build, Once: true}, out)
	}
}

// loggedBatch returns a batch that this replica has accepted, or nil.
func (c *Core) loggedBatch(e wire.PreparedEntry) (content []byte, reqs []*wire.Request) {
	if s := c.window.peek(e.Seq); s != nil {
		if b, _ := s.content(e.Digest); b != nil && b.missing == 0 {
			return b.content, b.requests
		}
	}
	for _, r := range c.late {
		if f, ok := r.fields.(*acceptedFields); ok && f.Digest == e.Digest && len(f.Content) > 0 {
			for _, body := range f.Bodies {
				r, err := wire.DecodeRequest(body)
				if err != nil {
					return nil, nil
				}
				reqs = append(reqs, r)
			}
			return f.Content, reqs
		}
	}
	return nil, nil
}

// onRemind restores a Q entry with its batch, as a restart would. The batch never becomes the slot's
// proposal: another one may have prepared since.
func (c *Core) onRemind(m *wire.Remind, out *Effects) {
	if c.cfg.Cookie == nil || c.rejoin.inDoubt() || c.rejoin.inProvisionalView() {
		return
	}
	e := wire.PreparedEntry{Seq: m.Seq, Digest: m.Digest(), View: m.View}
	own := c.cfg.Cookie(e.View, e.Seq, e.Digest)
	if subtle.ConstantTimeCompare(own[:], m.Cookie[:]) == 0 || !c.lacksVote(c.viewChange(), e) {
		return
	}
	if s := c.window.peek(e.Seq); s != nil { // a part of the batch would hide the whole
		s.contents = slices.DeleteFunc(s.contents, func(b *batch) bool { return b.digest == e.Digest })
	}
	content := &acceptedFields{Seq: e.Seq, Digest: e.Digest, Content: m.Content, Bodies: m.Bodies}
	for _, r := range []logRecord{{recordContent, 0, e.Seq, content}, {recordQ, e.View, e.Seq, &e}} {
		c.persist(e.Seq, func() []byte { return record(r.kind, r.fields, 64) }, out)
		c.recoverRecord(r)
	}
	c.reindexBodies()
}
