package pbft

import "bfsd/replica/wire"

// A replica that asked for the next view alone cannot come back (TOCS §4.5.2), because its VIEW-CHANGE must stay true. It counts among the f
// faulty ones until the others reach its view, which in an idle group may be never. So they follow it. A faulty replica can force view
// changes in this way, so each is followed again only after an interval, which grows.

// strayPatience, in view-change timeouts, is how long a replica may be alone in the next view. A regular view change takes about one.
const strayPatience = 4

// stray is another replica that asked for the view after mine.
type stray struct {
	view    wire.View
	since   int64 // when its VIEW-CHANGE was first seen
	follows int
	again   int64 // when it may be followed next
}

// passTurn leaves a view for which a quorum waits and which this replica, its primary, may not begin: it may have sent a NEW-VIEW
// that it has forgotten. The others follow at once. Only a Tick may call it, because the core's own NEW-VIEW comes back before that.
func (c *Core) passTurn(out *Effects) {
	if !c.active && c.awaitsPrimary() && c.primary(c.view) == c.me && c.vc.proposed >= c.view && !c.rejoin.doubt && !c.rejoin.owing {
		c.startViewChange(c.view+1, ReasonRejoining, out)
	}
}

// followStrays follows a replica that is alone in the next view, and a primary that leaves its view, even before that has begun.
func (c *Core) followStrays(out *Effects) {
	for i, m := range c.vc.received {
		if m == nil || i == int(c.me) || m.View != c.view+1 || c.rejoin.doubt || !c.active && (!c.awaitsPrimary() || m.Replica != c.primary(c.view)) {
			continue
		}
		s, g := &c.vc.strays[i], &c.rejoin.rejoiners[i]
		if s.view != m.View {
			s.view, s.since = m.View, c.now
		}
		why := ReasonStray
		switch {
		case m.Replica == c.primary(c.view):
			why = ReasonPrimaryLeft
		case g.nonce != 0 && !g.readmitted && g.until != 0 && m.Stable >= g.until:
			g.readmitted, why = true, ReasonRejoining
		case c.now-s.since < strayPatience*c.cfg.ViewChangeTimeout || c.now < s.again:
			continue
		default:
			s.again = c.now + rejoinInterval*c.cfg.ViewChangeTimeout<<min(s.follows, rejoinDoublings)
			s.follows++
		}
		c.startViewChange(m.View, why, out)
	}
}
