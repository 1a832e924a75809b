package sim

import (
	"math/bits"
	"slices"

	"bfsd/replica/internal/invariant"
	"bfsd/replica/lease"
	"bfsd/replica/wire"
)

// A stale answer from a cache needs a quorum of replicas that all count wrongly, and a client that
// looks at the right moment. This file checks the step before that, for each replica by itself: one
// that counts for an object has shown no later change of it (replica/lease/README.md).

// changeLog has the committed changes of each object, in the order of the history.
type changeLog struct {
	objects []lease.Object // in the order of their first changes
	of      map[lease.Object][]change
}

type change struct {
	at lease.Place
	id requestID
}

func (l *changeLog) add(op []byte, c change) {
	if l.of == nil {
		l.of = make(map[lease.Object][]change)
	}
	for _, o := range touches(op) {
		if len(l.of[o]) == 0 {
			l.objects = append(l.objects, o)
		}
		l.of[o] = append(l.of[o], c)
	}
}

// missed returns the first change of an object after a place that a client's process does not know as
// its own.
func (l *changeLog) missed(o lease.Object, since lease.Place, by *clientCache) (first change, found bool) {
	for _, c := range slices.Backward(l.of[o]) {
		if c.at.Seq < since.Seq || (c.at.Seq == since.Seq && c.at.Index <= since.Index) {
			break
		}
		if c.id.client != by.u.id || c.id.number < by.leases.Life() || c.at.Seq <= by.forgotten {
			first, found = c, true
		}
	}
	return first, found
}

// showing has the latest states that one replica's replies have shown: for each client the final one,
// and the tentative one of each view.
type showing []shownState

type shownState struct {
	to        wire.ClientID
	tentative bool
	view      wire.View // of a tentative one
	seq       wire.Seq
}

// add records a reply, and reports whether it shows anything new.
func (s *showing) add(m *wire.Reply) bool {
	state := shownState{to: m.Client, tentative: m.Tentative, seq: m.Seq}
	if m.Tentative {
		state.view = m.View
	}
	for i := range *s {
		old := &(*s)[i]
		if old.to == state.to && old.tentative == state.tentative && old.view == state.view {
			later := old.seq < state.seq
			old.seq = max(old.seq, state.seq)
			return later
		}
	}
	*s = append(*s, state)
	return true
}

// shows reports whether a state includes a committed batch. A tentative one may have another batch
// with that number, unless a quorum had prepared the batch by its view.
func (c *checker) shows(s shownState, seq wire.Seq) bool {
	if s.seq < seq {
		return false
	}
	if !s.tentative || seq <= c.w.start.Seq {
		return true
	}
	return slices.ContainsFunc(c.prepared[seq], func(p certificate) bool {
		return p.view <= s.view && bits.OnesCount64(p.at) >= c.w.trustedQuorum()
	})
}

// replyLeaves notes a trusted replica's reply.
func (c *checker) replyLeaves(n *node, m *wire.Reply) {
	if c.w.plan.caching && c.nodes[n.id].showing.add(m) {
		c.caches()
	}
}

// caches checks the caches of the epoch's clients.
func (c *checker) caches() {
	for _, u := range c.w.clients {
		if u.w == c.w {
			c.cache(u)
		}
	}
}

// cache checks the replicas that count for the objects in a client's cache. A reply to another client
// shows a change when it leaves, and one to this client when it arrives.
func (c *checker) cache(u *user) {
	f := u.cache
	if f == nil || f.leases == nil {
		return
	}
	for _, o := range c.changes.objects {
		replicas, since := f.leases.Counting(o, f.now())
		if replicas == 0 {
			continue
		}
		missed, found := c.changes.missed(o, since, f)
		if !found {
			continue
		}
		for _, n := range c.w.nodes {
			if !n.trusted || replicas>>n.id&1 == 0 {
				continue
			}
			others := slices.DeleteFunc(slices.Clone(c.nodes[n.id].showing), func(s shownState) bool { return s.to == u.id })
			for _, s := range append(others, f.heard[n.id]...) {
				if c.shows(s, missed.at.Seq) {
					c.w.broken(invariant.Watched, "client %d counts r%d for object %x from batch %d, but that has shown client %d the change %v of batch %d",
						u.id, n.id, o, since.Seq, s.to, missed.id, missed.at.Seq)
				}
			}
		}
	}
}
