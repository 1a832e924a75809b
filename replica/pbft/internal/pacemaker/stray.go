package pacemaker

import "bfsd/replica/wire"

// A replica that has restarted or rejoined may ask for the next view alone. It cannot come back, because
// its VIEW-CHANGE must stay true (TOCS §4.5.2). It counts among the f faulty ones until the others reach its view,
// which in an idle group may be never. So they follow it. A faulty replica can force view changes in
// this way, so each is followed again only after an interval, which grows.
const (
	// StrayPatience is how long a replica may be alone in the next view, in timeouts. A regular view
	// change takes about one.
	StrayPatience = 4
	// strayInterval is the first interval, in timeouts. It doubles strayDoublings times.
	strayInterval  = 20
	strayDoublings = 2
)

// stray is another replica that asked for the view after mine.
type stray struct {
	view    wire.View
	since   Instant // when its VIEW-CHANGE was first seen
	follows int
	again   Instant // when it may be followed next
}

// CheckTurn advises a primary that is unable to serve to leave its view. The others follow at once.
func (p *Pacemaker) CheckTurn(unable bool) Advice {
	if at := p.core.Progress(); unable && at.Due && at.Primary == p.cfg.ID {
		return Advice{Leave: Rejoining}
	}
	return Advice{}
}

// CheckStrays advises to follow a replica that is alone in the next view, and a primary that leaves
// its view, even before that has begun.
func (p *Pacemaker) CheckStrays() Advice {
	at := p.core.Progress()
	for id := range wire.ReplicaID(len(p.peers)) {
		other, s := p.core.Peer(id), &p.peers[id].stray
		counts := at.Active || at.Due && id == at.Primary
		if id == p.cfg.ID || other.Wants != at.View+1 || !counts {
			continue
		}
		if s.view != other.Wants {
			s.view, s.since = other.Wants, at.Now
		}
		switch {
		case id == at.Primary:
			return Advice{Leave: PrimaryLeft}
		case other.Rejoined:
			return Advice{Leave: Rejoining, Readmit: 1 << id}
		case at.Now.Sub(s.since) >= StrayPatience*p.cfg.Timeout && !at.Now.Before(s.again):
			s.again = at.Now.Add(strayInterval * p.cfg.Timeout << min(s.follows, strayDoublings))
			s.follows++
			return Advice{Leave: Stray}
		}
	}
	return Advice{}
}
