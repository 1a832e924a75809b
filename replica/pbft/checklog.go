package pbft

import (
	"slices"

	"bfsd/replica/internal/invariant"
	"bfsd/replica/wire"
)

// CheckLog rebuilds the core from its store, and returns an error if the rebuilt one could contradict this one: no vote and no reply may
// rely on what a restart forgets. store has all records so far, and any checkpoint that has become durable.
func (c *Core) CheckLog(store Recovered) error {
	r := New(c.cfg, store)
	if r.view != c.view || r.active != c.active || r.rejoin.inProvisionalView() != c.rejoin.inProvisionalView() {
		return invariant.Logged.Broken("it is in view %d (active: %t), and its log in %d (%t)", c.view, c.active, r.view, r.active)
	}
	lacksNewView := c.view > 0 && c.vc.proposed >= c.view && r.vc.proposed < c.view
	if lacksNewView || !slices.Equal(r.incarnations.nonces, c.incarnations.nonces) {
		return invariant.Logged.Broken("its log lacks its NEW-VIEW, or a replica for whose first start it has vouched")
	}
	if err := c.checkLazy(r); err != nil {
		return err
	}
	r.lazy.closed = c.lazy.closed // as after a clean stop
	for seq := r.window.low + 1; r.active && seq <= min(c.closedUpTo(), r.window.high()); seq++ {
		if r.mayVote(seq) {
			return invariant.AboveStart.Broken("after a restart it could vote for batch %d in view %d, in which the numbers up to %d are closed", seq, c.view, c.closedUpTo())
		}
	}
	for s := range c.window.above(r.window.low) {
		if err := c.checkRebuilt(s, r); err != nil {
			return err
		}
	}
	if !r.lateFits() {
		return nil // it would send no VIEW-CHANGE
	}
	mine, rebuilt := c.viewChange(), r.viewChange()
	lacks := func(in []wire.PreparedEntry) func(wire.PreparedEntry) bool {
		return func(e wire.PreparedEntry) bool { return e.Seq > rebuilt.Stable && !slices.Contains(in, e) }
	}
	if i := slices.IndexFunc(mine.Prepared, lacks(rebuilt.Prepared)); i >= 0 {
		return invariant.Logged.Broken("after a restart P would lack batch %d of view %d", mine.Prepared[i].Seq, mine.Prepared[i].View)
	}
	for s := range c.window.above(0) {
		if e := (wire.PreparedEntry{Seq: s.seq, Digest: s.digest, View: c.view}); s.accepted && lacks(rebuilt.PrePrepared)(e) {
			return invariant.Logged.Broken("after a restart Q would lack batch %d of view %d", e.Seq, e.View)
		}
	}
	return nil
}

// checkLazy looks in the rebuilt core r for what stands in for lazy votes.
func (c *Core) checkLazy(r *Core) error {
	if r.lazy.closed != c.lazy.mark || r.view < c.lazy.mark && r.mayVote(wire.MaxNumber) {
		return invariant.Logged.Broken("after a crash it could vote again below view %d", c.lazy.mark)
	}
	logged := r.certificates()
	for _, f := range c.certificates() {
		e := f.Entry
		if e.Seq <= r.window.low || e.View != c.view || e.Digest == wire.NullDigest {
			continue
		}
		same := func(o *cookieFields) bool { return o.Entry == e && slices.Equal(o.Cookies, f.Cookies) }
		if content, _ := r.loggedBatch(e); content == nil || !slices.ContainsFunc(logged, same) {
			return invariant.Cookies.Broken("after a restart it could not remind the voters of batch %d", e.Seq)
		}
	}
	return nil
}

// checkRebuilt compares a slot with that of the rebuilt core r.
func (c *Core) checkRebuilt(s *slot, r *Core) error {
	if s.seq <= c.exec.last && s.executedAs != wire.NullDigest && s.seq > r.ReadsFrom() {
		return invariant.ReadFloor.Broken("it has executed batch %d, and after a restart would answer reads from %d", s.seq, r.ReadsFrom())
	}
	if !s.accepted || !r.window.contains(s.seq) {
		return nil
	}
	switch o := r.window.peek(s.seq); {
	case o == nil || o.digest != s.digest || !o.planned && (!o.accepted || o.prepares[c.me].digest != s.prepares[c.me].digest):
		return invariant.Logged.Broken("after a restart it could vote again for batch %d in view %d", s.seq, c.view)
	case o.incomplete(s.digest):
		return invariant.Logged.Broken("its log lacks requests of batch %d, which it has accepted", s.seq)
	}
	return nil
}
