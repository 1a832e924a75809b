package pacemaker

import "bfsd/replica/wire"

const (
	// lostShare is how long a link must be broken, as a share of the timeout. Links are renewed, and
	// connections cross.
	lostShare = 10
	// BlameLasts is how long a BLAME counts, in status intervals.
	BlameLasts = 10
)

// blameState belongs to the primary of the current view.
type blameState struct {
	lostSince int64 // when the link to it broke; 0: it works
	sent      int64 // when this replica last blamed it; 0: never
}

// blame is a replica's last BLAME.
type blame struct {
	view wire.View
	at   int64 // 0: never
	lost bool
}

// CheckPrimary advises to blame a primary that is slow, or for which a quorum waits while its link
// is broken. The primary of a view that is due can be lost, too.
func (p *Pacemaker) CheckPrimary() Advice {
	b, at := &p.blame, p.core.Progress()
	switch {
	case at.Lost&(1<<at.Primary) == 0:
		b.lostSince = 0
	case b.lostSince == 0:
		b.lostSince = at.Now
	}
	justSent := b.sent != 0 && at.Now-b.sent < p.cfg.StatusInterval
	if !at.Due || at.Primary == p.cfg.ID || justSent {
		return Advice{}
	}
	lost := b.lostSince != 0 && len(p.waiting) > 0 && at.Now-b.lostSince >= p.cfg.Timeout/lostShare
	if !lost && p.MostLost() < p.cfg.Timeout/paceShare {
		return Advice{}
	}
	return Advice{Blame: &wire.Blame{View: at.View, Replica: p.cfg.ID, Lost: lost}}
}

// OnBlame joins f+1 replicas that blame the primary, and leaves the view when 2f+1 do. A faulty
// replica can send its BLAME to one backup alone; of 2f+1, f+1 are correct and have told all others,
// so these follow. A replica that has left the view counts, too: a faulty primary could otherwise
// lead one away, and the rest would be too few.
func (p *Pacemaker) OnBlame(m *wire.Blame) Advice {
	at, me := p.core.Progress(), p.cfg.ID
	if m.Replica == me {
		p.blame.sent = at.Now
	}
	p.peers[m.Replica].blame = blame{view: m.View, at: at.Now, lost: m.Lost}
	all, slow := 0, 0
	for id := range wire.ReplicaID(len(p.peers)) {
		if p.blames(at, id) && !p.peers[id].blame.lost {
			slow++
		}
		if p.blames(at, id) || p.hasLeft(id) {
			all++
		}
	}
	switch {
	case !at.Due || all < p.weak():
	case !p.blames(at, me) && at.Primary != me:
		return Advice{Blame: &wire.Blame{View: at.View, Replica: me, Lost: slow < p.weak()}}
	case all < p.quorum():
	case slow < p.weak():
		return Advice{Leave: Lost}
	default:
		return Advice{Leave: Slow}
	}
	return Advice{}
}

// blames reports whether a replica's last BLAME still counts.
func (p *Pacemaker) blames(at Progress, by wire.ReplicaID) bool {
	b := p.peers[by].blame
	fresh := b.at != 0 && at.Now-b.at <= BlameLasts*p.cfg.StatusInterval
	return fresh && b.view == at.View && by != at.Primary
}
